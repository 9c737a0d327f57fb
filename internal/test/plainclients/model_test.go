package plainclients

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// All values are numbers, and no key has the same number twice. So a number also identifies a version, for cas.
const absent = 0

// request is a command for one key.
type request struct {
	verb     string // set, add, cas, incr, delete or read
	value    uint64 // to be stored
	compared uint64 // the value whose version a cas names
}

// execute returns what memcached would do: the key's next value, and the reply.
func (r request) execute(value uint64) (next uint64, reply string) {
	switch {
	case r.verb == "set", r.verb == "add" && value == absent:
		return r.value, "STORED"
	case r.verb == "add":
		return value, "NOT_STORED"
	case value == absent:
		return absent, "NOT_FOUND"
	case r.verb == "delete":
		return absent, "DELETED"
	case r.verb == "incr":
		return value + 1, strconv.FormatUint(value+1, 10)
	case r.verb == "read":
		return value, strconv.FormatUint(value, 10)
	case value == r.compared:
		return r.value, "STORED"
	}
	return value, "EXISTS"
}

// removesIfFailed reports whether a node may repeat the failed request as a removal.
func (m *model) removesIfFailed(r request) bool {
	return r.verb == "set" && !m.durable || r.verb == "delete"
}

// continues reports whether a request that changes a value leaves it the same value for the repetition of an earlier delete.
func (m *model) continues(r request) bool {
	return m.durable && (r.verb == "cas" || r.verb == "incr")
}

// state is a value that a key may have.
type state struct {
	value     uint64
	removable bool // a later request has failed, and may remove the value at any time
}

// lateRequest is a request with an unknown outcome. An owner that stalled in the middle of it completes it when it
// continues, beside the requests that have arrived meanwhile.
type lateRequest struct {
	request
	answered time.Time // when the owner next replied to a request for the key
}

// lateFor is how long after its stall an owner may still complete a lateRequest.
const lateFor = time.Second

const durableSession = 3 * time.Second

// model has the states that P11 allows for a key after the replies so far.
type model struct {
	states map[state]bool
	late   []lateRequest

	durable bool // P12 applies
}

func newModel() model { return model{states: map[state]bool{{value: absent}: true}} }

func (m *model) possible() []state { return slices.Collect(maps.Keys(m.states)) }

// failed takes a request that got an error, or no reply.
func (m *model) failed(r request, maybeDone bool) {
	if maybeDone && r.verb != "read" {
		m.late = append(m.late, lateRequest{request: r})
		m.allowEffect(r)
	}
	if m.removesIfFailed(r) {
		for _, s := range m.possible() {
			m.states[state{s.value, true}] = true
		}
	}
}

func (m *model) allowEffect(r request) {
	for _, s := range m.possible() {
		next, _ := r.execute(s.value)
		m.states[state{next, s.removable || m.removesIfFailed(r)}] = true
	}
}

// allowLateEffects adds what failed requests may have done before the next request, which was sent at the given time.
func (m *model) allowLateEffects(sent time.Time) {
	limit := lateFor
	if m.durable { // a node goes on waiting for a takeover after its client's connection has ended
		limit += shard.TakeoverWait(durableSession)
	}
	m.late = slices.DeleteFunc(m.late, func(r lateRequest) bool {
		return !r.answered.IsZero() && sent.Sub(r.answered) > limit
	})
	for _, r := range m.late {
		m.allowEffect(r.request)
	}
	if slices.ContainsFunc(m.possible(), func(s state) bool { return s.removable }) {
		m.states[state{value: absent}] = true
	}
}

type verdict string

const (
	right    verdict = ""
	vanished verdict = "a value has vanished"
	wrong    verdict = "a reply shows an old or deleted value"
)

// acknowledged judges a reply. After a violation, the model is of no further use.
func (m *model) acknowledged(r request, reply string, sent, answered time.Time) verdict {
	m.allowLateEffects(sent)
	before := m.possible()
	clear(m.states)
	for _, s := range before {
		next, expected := r.execute(s.value)
		if reply == expected {
			isSameValue := next == s.value || m.continues(r)
			m.states[state{next, s.removable && isSameValue}] = true
		}
	}
	if len(m.states) == 0 {
		if m.lossExplains(r, reply) {
			return vanished
		}
		return wrong
	}
	for i, late := range m.late {
		if late.answered.IsZero() {
			m.late[i].answered = answered
		}
		m.allowEffect(late.request)
	}
	return right
}

// lossExplains reports whether a reply would be right if the key had lost its value, also before a late request.
func (m *model) lossExplains(r request, reply string) bool {
	lost := newModel()
	for _, late := range m.late {
		lost.allowEffect(late.request)
	}
	return slices.ContainsFunc(lost.possible(), func(s state) bool {
		_, expected := r.execute(s.value)
		return reply == expected
	})
}

func TestModel(t *testing.T) {
	const rejected, unknown = "nothing was done", "unknown"
	type step struct {
		request
		reply string
	}
	var (
		set1   = request{verb: "set", value: 100}
		set2   = request{verb: "set", value: 200}
		add    = request{verb: "add", value: 300}
		cas    = request{verb: "cas", value: 400, compared: 100}
		incr   = request{verb: "incr"}
		remove = request{verb: "delete"}
		read   = request{verb: "read"}
	)
	for name, c := range map[string]struct {
		steps []step // after set1
		want  verdict
	}{
		"changes":                      {[]step{{cas, "STORED"}, {incr, "401"}, {cas, "EXISTS"}}, right},
		"a second holder":              {[]step{{add, "STORED"}}, vanished},
		"an unanswered second holder":  {[]step{{add, unknown}, {read, "300"}}, vanished},
		"a value outlives its delete":  {[]step{{remove, "DELETED"}, {read, "100"}}, wrong},
		"a counter goes back":          {[]step{{incr, "101"}, {incr, "101"}}, wrong},
		"a failed delete comes late":   {[]step{{remove, rejected}, {read, "100"}, {read, "NOT_FOUND"}}, right},
		"it takes a newer value":       {[]step{{remove, rejected}, {incr, "101"}, {read, "NOT_FOUND"}}, vanished},
		"a failed incr removes":        {[]step{{incr, unknown}, {read, "NOT_FOUND"}}, vanished},
		"an unanswered set takes hold": {[]step{{set2, unknown}, {read, "200"}}, right},
		"a rejected set takes hold":    {[]step{{set2, rejected}, {read, "200"}}, wrong},
	} {
		m := newModel()
		now := time.Now()
		got := m.acknowledged(set1, "STORED", now, now)
		for _, s := range c.steps {
			require.Equal(t, right, got, name)
			if s.reply == rejected || s.reply == unknown {
				m.failed(s.request, s.reply == unknown)
				continue
			}
			got = m.acknowledged(s.request, s.reply, now, now)
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestModelOfARepeatedDeleteOfADurableValue(t *testing.T) {
	for _, c := range []struct {
		changes []request // between the failed delete and a miss
		want    verdict
	}{
		{[]request{{verb: "incr"}}, right},
		{[]request{{verb: "cas", value: 200, compared: 100}, {verb: "incr"}}, right},
		{[]request{{verb: "set", value: 200}}, vanished},
		{[]request{{verb: "set", value: 200}, {verb: "incr"}}, vanished},
		{[]request{{verb: "delete"}, {verb: "add", value: 200}}, vanished},
	} {
		m := model{states: map[state]bool{{value: 100}: true}, durable: true}
		m.failed(request{verb: "delete"}, false)
		now := time.Now()
		value := uint64(100)
		for _, r := range c.changes {
			var reply string
			value, reply = r.execute(value)
			require.Equal(t, right, m.acknowledged(r, reply, now, now), c.changes)
		}
		require.Equal(t, c.want, m.acknowledged(request{verb: "read"}, "NOT_FOUND", now, now), c.changes)
	}
}
