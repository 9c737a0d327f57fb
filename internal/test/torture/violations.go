package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// violation is a read that returned a version below its floor, or bytes that are no value of its row.
type violation struct {
	read
	ended    time.Time
	reader   string
	got      string
	repeated bool    // the row's last violation had the same value
	history  []event // of the row
}

// kind groups the violations that probably have the same cause.
func (v *violation) kind() string {
	return fmt.Sprintf("%s rows, floor by %s", v.row.family.name, cmp.Or(v.floor.reason, "nothing"))
}

func (v *violation) print(w io.Writer, t *timeline) {
	events := append(slices.Clone(v.history), event{v.began, "the read begins"}, event{v.ended, "THE READ RETURNS " + v.got})
	since := v.began
	if v.floor.version > 0 {
		since = v.floor.at
		events = append(events, event{since, fmt.Sprintf("THE FLOOR RISES to %d, by %s", v.floor.version, v.floor.reason)})
	}
	events = append(events, t.around(since, v.row.shard)...)
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	fmt.Fprintf(w, "VIOLATION: %s (shard %d, tag %s): %s returned %s, and the floor was %d\n",
		v.row.key, v.row.shard, cmp.Or(v.row.tag, "none"), v.reader, v.got, v.floor.version)
	for _, e := range events {
		fmt.Fprintf(w, "    %s  %s\n", clock(e.at), e.text)
	}
}

// printedOfKind limits the violations of one kind that are printed. The rest is counted.
const printedOfKind = 2

// violations are those of a run.
type violations struct {
	mu        sync.Mutex
	reads     int64
	values    map[string]int64 // different stale values, by kind
	unprinted []*violation
}

func (vs *violations) add(v *violation) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.reads++
	if v.repeated {
		return
	}
	if vs.values == nil {
		vs.values = map[string]int64{}
	}
	vs.values[v.kind()]++
	if vs.values[v.kind()] <= printedOfKind {
		vs.unprinted = append(vs.unprinted, v)
	}
}

// print prints the new violations that happened before a time. The caller leaves time for the faults after them.
func (vs *violations) print(w io.Writer, t *timeline, before time.Time) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for ; len(vs.unprinted) > 0 && !vs.unprinted[0].ended.After(before); vs.unprinted = vs.unprinted[1:] {
		vs.unprinted[0].print(w, t)
	}
}

func (vs *violations) count() (reads int64, values map[string]int64) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return vs.reads, maps.Clone(vs.values)
}
