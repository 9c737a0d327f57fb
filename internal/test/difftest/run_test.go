package difftest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Pair is a reference and a server that is compared with it, with a connection to each. One goroutine may use
// it; several pairs may use the same servers.
type Pair struct {
	Expected []Difference
	Timed    bool // for rounds of GenerateTimed
	Count    Count

	ref      conn
	ours     conn       // without an address, only the reference gets the steps
	recorded *Recording // replaces the reference
}

// NewPair pairs the servers at two addresses.
func NewPair(ref, ours string, expected []Difference) *Pair {
	return &Pair{ref: conn{addr: ref}, ours: conn{addr: ours}, Expected: expected, Count: Count{Excused: map[string]int{}}}
}

// Close closes both connections.
func (p *Pair) Close() { p.ref.close(); p.ours.close() }

// Count counts what was done.
type Count struct {
	Rounds, Steps, Bytes int
	Silent               []string // steps that left a server waiting, unexpectedly
	Parted               int      // expected differences after which the servers held different values
	Excused              map[string]int
}

// Recording is a round with the replies of a memcached, so that leasecached can be compared with a version that
// is not installed.
type Recording struct {
	Prefix  string // of its keys
	Steps   []Step
	Replies []Reply
}

// run is one pass of a round.
type run struct {
	p        *Pair
	prefix   string
	ref      env
	ours     env
	versions versions
	log      []exchanged
	spoilt   []string // keys for which a recording and the server hold different values
}

type exchanged struct {
	step      *Step
	sent      string // to the reference
	ref, ours Reply
}

// prefixes numbers the runs, so that no two share keys.
var prefixes atomic.Int64

func (p *Pair) begin() *run {
	number := strconv.FormatInt(prefixes.Add(1), 36)
	r := &run{p: p, prefix: strings.Repeat("0", prefixLen-1-len(number)) + number + ":"}
	if p.recorded != nil {
		r.prefix = p.recorded.Prefix
	}
	r.reset()
	return r
}

// reset forgets the versions that the servers showed.
func (r *run) reset() {
	r.ref, r.ours = env{prefix: r.prefix}, env{prefix: r.prefix}
	r.versions = versions{anyAge: r.p.Timed, pairs: map[keyVersion]uint64{}}
}

// play runs steps on fresh keys and stops at the first unexpected finding. After an expected one that leaves the
// servers with different values, it removes the keys from both.
func (p *Pair) play(steps []Step) (*Finding, *run, error) {
	r := p.begin()
	defer r.remove(nil)
	since := 0
	for i := range steps {
		f, err := r.step(&steps[i])
		if err != nil {
			return nil, r, err
		}
		if f == nil || meet(r.spoilt, steps[i].keys()) {
			continue
		}
		f.prior, f.recent = steps[:i], steps[since:i]
		if len(steps[i].Lines) > 1 {
			return f, r, nil // which of the lines differs is unknown
		}
		d := expect(p.Expected, f)
		if d == nil {
			return f, r, nil
		}
		p.Count.Excused[d.Name]++
		if d.Harmless {
			continue
		}
		p.Count.Parted++
		if p.recorded != nil {
			r.spoilt = append(r.spoilt, steps[i].keys()...)
			continue
		}
		r.remove(steps[since : i+1])
		r.reset()
		since = i + 1
	}
	return nil, r, nil
}

func (r *run) step(s *Step) (*Finding, error) {
	time.Sleep(s.Sleep)
	if strings.Contains(s.text(), "${now") {
		r.ref.now, r.ours.now = r.p.ref.now(), r.p.ours.now()
	}
	x := exchanged{step: s, sent: r.ref.render(s.text())}
	var err1, err2 error
	var other sync.WaitGroup
	if r.p.ours.addr != "" {
		other.Go(func() { x.ours, err2 = r.p.ours.exchange(r.ours.render(s.text()), s) })
	}
	if r.p.recorded != nil {
		x.ref = r.p.recorded.Replies[len(r.log)]
	} else {
		x.ref, err1 = r.p.ref.exchange(x.sent, s)
	}
	other.Wait()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if r.p.ours.addr == "" {
		x.ours = x.ref
	}
	r.log = append(r.log, x)
	r.p.Count.Steps++
	r.p.Count.Bytes += len(x.ref.Bytes)
	if x.ref.Silent && !s.Stuck {
		r.p.Count.Silent = append(r.p.Count.Silent, s.text())
	}
	f := &Finding{Step: s, Ref: x.ref, Ours: x.ours, At: -1}
	var difference error
	if !s.Stuck { // a server may send an error before the rest of the data or after it
		f.RefUnits, f.OursUnits = hide(r.p.Expected, units(x.ref.Bytes)), hide(r.p.Expected, units(x.ours.Bytes))
		f.At, difference = compare(f.RefUnits, f.OursUnits, &r.versions, func(line string) int { return r.keyOf(s, line) })
	}
	if difference == nil && x.ref.end() != x.ours.end() {
		difference = fmt.Errorf("the reference %s, the other %s", x.ref.end(), x.ours.end())
	}
	r.observe(f)
	if x.ref.end() != "goes on" || x.ours.end() != "goes on" || s.Stuck {
		r.p.Close() // both continue on new connections
	}
	if difference == nil {
		return nil, nil
	}
	f.How = difference.Error()
	return f, nil
}

// observe stores the versions that a step showed, for the steps after it.
func (r *run) observe(f *Finding) {
	r.ref.fresh, r.ours.fresh = [keyCount]bool{}, [keyCount]bool{}
	for i := range min(len(f.RefUnits), len(f.OursUnits)) {
		key := r.keyOf(f.Step, f.RefUnits[i].line)
		ref, ours := shownVersion(f.RefUnits[i].line), shownVersion(f.OursUnits[i].line)
		if key != noKey && ref != 0 && ours != 0 {
			r.ref.versions[key], r.ours.versions[key] = ref, ours
			r.ref.fresh[key], r.ours.fresh[key] = true, true
		}
	}
}

// keyOf returns the key whose version a reply line shows: the key in the line, or the one that the step names.
func (r *run) keyOf(s *Step, line string) int {
	if rest, ok := strings.CutPrefix(line, "VALUE "); ok {
		for key := range keyCount {
			if strings.HasPrefix(rest, keyName(r.prefix, key)+" ") {
				return key
			}
		}
		return noKey
	}
	if len(s.Lines) == 1 {
		for _, w := range s.Lines[0].Words {
			if k, ok := keyNumber(w); ok {
				return int(k - '0')
			}
		}
	}
	return noKey
}

func shownVersion(line string) uint64 {
	for _, w := range words(line) {
		if w.kind == version {
			return w.n
		}
	}
	return 0
}

// remove deletes a run's keys from both servers, also the unusual ones that steps name. So the servers hold the
// same again, and need not evict.
func (r *run) remove(steps []Step) {
	var b strings.Builder
	for key := range keyCount {
		fmt.Fprintf(&b, "md ${b%d} b q\r\n", key)
		if key != keyCount-2 {
			fmt.Fprintf(&b, "delete ${k%d} noreply\r\n", key)
		}
	}
	var keys []string
	for i := range steps {
		keys = append(keys, steps[i].keys()...)
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		switch {
		case len(key) == 1 || len(r.ref.render(key)) > 250: // a usual key, or one that no server accepts
		case strings.HasPrefix(key, "${p}"):
			fmt.Fprintf(&b, "delete %s noreply\r\n", key)
		default:
			fmt.Fprintf(&b, "md %s b q\r\n", key)
		}
	}
	for _, c := range []*conn{&r.p.ref, &r.p.ours} {
		if c.addr != "" {
			_, _ = c.exchange(r.ref.render(b.String()), &Step{}) // its outcome is not compared
		}
	}
}

// transcript shows what was sent and the replies, of a long run only what concerns the keys of the finding.
func (r *run) transcript(f *Finding) string {
	var b strings.Builder
	for _, x := range r.log {
		if len(r.log) > 20 && x.step != f.Step && !meet(x.step.keys(), f.Step.keys()) && !x.step.is("flush_all") {
			continue
		}
		if x.step.Sleep > 0 {
			fmt.Fprintf(&b, "sleep %v\n", x.step.Sleep)
		}
		fmt.Fprintf(&b, "send %s\n  reference   %s %s\n", short(x.sent), short(string(x.ref.Bytes)), x.ref.end())
		if x.step == f.Step {
			fmt.Fprintf(&b, "  leasecached %s %s\n", short(string(x.ours.Bytes)), x.ours.end())
		}
	}
	return b.String()
}
