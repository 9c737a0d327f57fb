package stats

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	kindStep, kindSteps = 10 * time.Second, 6

	// These limits are in bytes. The last one keeps a node's report small enough for other nodes, even if JSON escapes all of it.
	maxUsage, maxKindStep, maxKindList = 16 << 10, 1 << 20, 128 << 10

	maxStatement = 400 // characters
)

// Kinds keeps what clients have reported of their reads in the last minute. Any goroutine may use it.
type Kinds struct {
	CopyHits atomic.Uint64 // of all reports since the start

	mu    sync.Mutex
	steps [kindSteps]kindsOfStep
}

type kindsOfStep struct {
	number   int64
	bytes    int
	byPrefix map[string]*api.Kind
}

// Add adds a client's report on one kind. It returns false if a report is malformed. It drops one for which there is no room.
func (k *Kinds) Add(now int64, prefix, report []byte) bool {
	more, ok := parseUsage(prefix, report)
	if !ok {
		return false
	}
	k.CopyHits.Add(uint64(more.CopyHits))
	k.mu.Lock()
	defer k.mu.Unlock()
	number := now / int64(kindStep)
	step := &k.steps[number%kindSteps]
	if step.number != number || step.byPrefix == nil {
		*step = kindsOfStep{number: number, byPrefix: make(map[string]*api.Kind)}
	}
	if step.bytes < maxKindStep {
		sum := cmp.Or(step.byPrefix[more.Prefix], new(api.Kind))
		step.bytes -= sizeOfKind(sum)
		sum.Add(more)
		step.bytes += sizeOfKind(sum)
		step.byPrefix[more.Prefix] = sum
	}
	return true
}

// LastMinute returns the sums of the last minute for each kind. It leaves out the kinds with the least load time, if there are many.
func (k *Kinds) LastMinute(now int64) (all []api.Kind) {
	k.mu.Lock()
	defer k.mu.Unlock()
	type first struct {
		place int
		step  int64
	}
	seen, newest := make(map[string]first), now/int64(kindStep)
	for number := max(0, newest-kindSteps+1); number <= newest; number++ {
		step := &k.steps[number%kindSteps]
		if step.number != number {
			continue
		}
		for prefix, more := range step.byPrefix {
			if _, known := seen[prefix]; !known {
				seen[prefix], all = first{len(all), number}, append(all, api.Kind{})
			}
			sum := &all[seen[prefix].place]
			sum.Add(more)
			sum.ForMS = (number - seen[prefix].step) * kindStep.Milliseconds()
		}
	}
	slices.SortFunc(all, func(a, b api.Kind) int { return cmp.Compare(weightOf(&b), weightOf(&a)) })
	room := maxKindList
	return slices.DeleteFunc(all, func(kind api.Kind) bool {
		size := sizeOfKind(&kind)
		if size > room {
			return true
		}
		room -= size
		return false
	})
}

func weightOf(k *api.Kind) int64 {
	if k.Payback != nil {
		return math.MaxInt64
	}
	return k.LoadUS
}

func sizeOfKind(k *api.Kind) int {
	if k.Prefix == "" {
		return 0
	}
	size := 256 + len(k.Prefix) + len(k.Statement) + len(k.Advice)
	for _, counts := range []map[string]int64{k.Misses, k.Changed, cmp.Or(k.Payback, new(api.Payback)).Waits} {
		for name := range counts {
			size += 32 + len(name)
		}
	}
	return size
}

// parseUsage ignores unknown fields, which later clients may send.
func parseUsage(prefix, report []byte) (_ *api.Kind, ok bool) {
	if len(report) > maxUsage {
		return nil, false
	}
	fields, err := url.ParseQuery(string(report))
	ok = err == nil
	count := func(field string) int64 {
		n, err := strconv.ParseUint(cmp.Or(fields.Get(field), "0"), 10, 40) // so sums do not overflow
		ok = ok && err == nil
		return int64(n)
	}
	k := &api.Kind{
		Prefix: printable(string(prefix)), Statement: printable(fields.Get("statement")), Advice: printable(fields.Get("advice")),
		Reads: count("hits"), Hits: count("hits"), CopyHits: count("copy_hits"), SideHits: count("side_hits"),
		Loads: count("loads"), LoadUS: count("load_us"),
		Savings: api.Savings{AvoidedUS: count("avoided_us"), OverheadUS: count("overhead_us")},
		Misses:  make(map[string]int64), Changed: make(map[string]int64),
	}
	payback := &api.Payback{
		AvoidedUS: count("bare_us"), HitUS: count("hit_us"), MissUS: count("miss_us"), WaitUS: count("wait_us"),
		Spared: count("spared"), Added: count("added"), Waits: make(map[string]int64),
	}
	if fields.Has("spared") {
		k.Payback = payback
	}
	if fields.Has("absent") {
		k.Store = &api.StoreUse{Found: count("found"), Absent: count("absent"), Writes: count("writes"), Failed: count("failed")}
	}
	for field := range fields {
		switch group, name, _ := strings.Cut(field, "."); group {
		case "miss":
			k.Misses[printable(name)] += count(field)
			k.Reads += count(field)
		case "wait":
			payback.Waits[printable(name)] += count(field)
		case "changed":
			k.Changed[printable(name)] += count(field)
		}
	}
	return k, ok
}

// printable returns a short copy of a client's text, without the characters that would control a terminal.
func printable(text string) string {
	runes := []rune(text)
	if len(runes) > maxStatement { // keep the end, which has the tables and the conditions
		runes = slices.Replace(runes, maxStatement/4, len(runes)-3*maxStatement/4, '…')
	}
	for i, r := range runes {
		if !unicode.IsPrint(r) {
			runes[i] = ' '
		}
	}
	return string(runes)
}
