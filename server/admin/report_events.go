package admin

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
	"github.com/leasecache/leasecache/server/proof"
)

const (
	eventsWindow = time.Minute
	eventsWait   = 500 * time.Millisecond
	restFactor   = 50 // a summary is reused for so many times as long as it took, and at most for a step

	uncachedAfter = 5 // loads in a row

	maxOpenKeys      = 4096
	maxPrefixes      = 256
	maxPrefixBytes   = 64
	reportedPrefixes = 16
)

// eventSummary tells which keys and clients are behind a node's counters. It reads the events only when somebody asks for a
// report, so it adds nothing to a request.
type eventSummary struct {
	mu       sync.Mutex
	counting chan struct{} // closed at the end of the count under way; nil without one
	until    time.Time
	last     api.Report
}

// eventWalk is server.Server.RecentEvents.
type eventWalk func(time.Duration, func(server.RecentEvent))

// describe uses the previous summary if the new one takes long: a node whose report is late counts as unreachable.
func (s *eventSummary) describe(events eventWalk, coverage proof.Coverage, wait time.Duration, r *api.Report) {
	s.mu.Lock()
	if s.counting == nil && !time.Now().Before(s.until) {
		s.counting = make(chan struct{})
		go s.count(events, coverage)
	}
	counting := s.counting
	s.mu.Unlock()
	if counting != nil {
		select {
		case <-counting:
		case <-time.After(wait):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.until) < eventsWindow {
		r.Loads, r.Flushed, r.Abandoned, r.Unfollowed = s.last.Loads, s.last.Flushed, s.last.Abandoned, s.last.Unfollowed
	}
}

func (s *eventSummary) count(events eventWalk, coverage proof.Coverage) {
	began, t := time.Now(), newEventTally()
	unfollowed, window := unfollowedTally{coverage, map[family]*api.Unfollowed{}}, eventsWindow
	if len(coverage) > 0 {
		window = unfollowedWindow
	}
	events(window, func(e server.RecentEvent) {
		switch {
		case unfollowed.add(&e):
			delete(t.keys, string(e.Key))
		case e.Age <= eventsWindow && !reserved.IsInternal(e.Key):
			t.add(e)
		}
	})
	report := t.report()
	report.Unfollowed = unfollowed.report()
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.counting)
	s.counting, s.last, s.until = nil, report, time.Now().Add(min(restFactor*time.Since(began), diagnosis.Step))
}

// eventTally counts events in bounded memory.
type eventTally struct {
	keys     map[string]*openKey
	prefixes map[string]*api.Loads

	flushed, abandoned api.Culprit
	abandonedAge       time.Duration
}

func newEventTally() *eventTally {
	return &eventTally{keys: make(map[string]*openKey), prefixes: make(map[string]*api.Loads)}
}

// openKey is a key with loads since its last stored value, or with an intent.
type openKey struct {
	loads    int64
	rejected []lease.Reason
	voidedBy server.Origin

	lease    lease.Token
	leaseAge time.Duration

	intent lease.Token
	writer server.Origin
}

func (t *eventTally) add(e server.RecentEvent) {
	k := t.keys[string(e.Key)]
	switch e.Kind {
	case lease.EventGranted:
		t.loadsOf(e.Key).Granted++
		k = t.open(e.Key)
		k.loads, k.lease, k.leaseAge = k.loads+1, e.Token, e.Age
	case lease.EventFilled, lease.EventRejected:
		if k != nil && k.loads > 0 { // otherwise the grant is forgotten
			t.endLoad(k, &e)
		}
	case lease.EventStored:
		delete(t.keys, string(e.Key))
	case lease.EventTooLarge:
		t.loadsOf(e.Key).TooLarge++
	case lease.EventVoided:
		if k != nil {
			k.voidedBy = e.Origin
		}
	case lease.EventIntent:
		k = t.open(e.Key)
		k.intent, k.writer = e.Token, e.Origin
	case lease.EventExpired, lease.EventDoubt:
		t.abandoned.Count++
		if t.abandoned.Count == 1 || e.Age < t.abandonedAge {
			t.abandoned.Name, t.abandoned.By, t.abandonedAge = api.NameOf(e.Key), "", e.Age
			if k != nil && k.intent == e.Token {
				t.abandoned.By = clientOf(k.writer)
			}
		}
	case lease.EventFlushed:
		if len(e.Key) == 0 { // of all keys
			t.flushed.Count, t.flushed.By = t.flushed.Count+1, clientOf(e.Origin)
		}
	}
}

func (t *eventTally) endLoad(k *openKey, e *server.RecentEvent) {
	l := t.loadsOf(e.Key)
	if e.Token == k.lease {
		l.Ended++
		l.TookUS += (k.leaseAge - e.Age).Microseconds()
	}
	if e.Kind == lease.EventRejected {
		k.rejected = append(k.rejected, e.Reason)
		return
	}
	l.Filled++
	delete(t.keys, string(e.Key))
}

// open makes room by counting all open keys at once. Events come bucket by bucket, so few of those have more to come.
func (t *eventTally) open(key []byte) *openKey {
	k := t.keys[string(key)]
	if k == nil {
		if len(t.keys) == maxOpenKeys {
			t.countUncached()
		}
		k = new(openKey)
		t.keys[string(key)] = k
	}
	return k
}

func (t *eventTally) countUncached() {
	maps.DeleteFunc(t.keys, func(_ string, k *openKey) bool { return k.loads < uncachedAfter })
	for _, key := range slices.Sorted(maps.Keys(t.keys)) { // each report has the same example
		k, u := t.keys[key], &t.loadsOf([]byte(key)).Uncached
		if u.Keys == 0 {
			u.Example, u.VoidedBy, u.Rejected = api.NameOf([]byte(key)), clientOf(k.voidedBy), make(map[string]int64)
		}
		u.Keys, u.Loads = u.Keys+1, u.Loads+k.loads
		for _, why := range k.rejected {
			u.Rejected[reasonNames[why]]++
		}
	}
	clear(t.keys)
}

func (t *eventTally) loadsOf(key []byte) *api.Loads {
	prefix := keyPrefix(key)
	if len(t.prefixes) >= maxPrefixes && t.prefixes[string(prefix)] == nil {
		prefix = nil
	}
	l := t.prefixes[string(prefix)]
	if l == nil {
		l = &api.Loads{Prefix: api.NameOf(prefix)}
		t.prefixes[string(prefix)] = l
	}
	return l
}

func (t *eventTally) report() api.Report {
	t.countUncached()
	var loads []api.Loads
	for _, l := range t.prefixes {
		loads = append(loads, *l)
	}
	return api.Report{Loads: diagnosis.WorstLoads(loads, reportedPrefixes), Flushed: t.flushed, Abandoned: t.abandoned}
}

// keyPrefix guesses the part of a key that names its kind: up to the last colon or slash before an id, which is a later part
// with a digit. Without a colon or slash, it is the text before the first digit.
func keyPrefix(key []byte) []byte {
	const separators, digits = ":/", "0123456789"
	end := min(len(key), maxPrefixBytes)
	for end < len(key) && utf8.Valid(key) && !utf8.RuneStart(key[end]) { // text stays text
		end--
	}
	key = key[:end]
	first := bytes.IndexAny(key, separators) + 1
	if id := bytes.IndexAny(key[first:], digits); id >= 0 {
		key = key[:first+id]
	}
	if first == 0 {
		return key
	}
	return key[:bytes.LastIndexAny(key, separators)+1]
}

// clientOf describes a client as user@address via node. It returns "" if the client is not known.
func clientOf(o server.Origin) string {
	client := o.Client
	if client != "" && o.User != "" {
		client = o.User + "@" + client
	}
	if client != "" && o.Via != "" {
		client += " via " + o.Via
	}
	return client
}
