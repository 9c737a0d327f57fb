package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Figures that more than one file needs.
const (
	memoryHits = "hits: from memory"
	diskHits   = "hits: from disk"
	tagBumps   = "lt acknowledged"
	movesDone  = "moves"
	faultsOf   = "faults: " // and the name of the fault
)

// figures are the counters of a run, by name. Names with the same text before a colon are printed as a group.
type figures struct {
	mu     sync.Mutex
	counts map[string]int64
}

func (f *figures) add(name string, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = map[string]int64{}
	}
	f.counts[name] += n
}

func (f *figures) snapshot() counts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.counts)
}

type counts map[string]int64

// sum adds the figures whose names begin with prefix.
func (c counts) sum(prefix string) (n int64) {
	for name, count := range c {
		if strings.HasPrefix(name, prefix) {
			n += count
		}
	}
	return n
}

// missing returns the prefixes whose sum is not positive.
func (c counts) missing(required []string) []string {
	return slices.DeleteFunc(slices.Clone(required), func(prefix string) bool { return c.sum(prefix) > 0 })
}

func (c counts) print(w io.Writer) {
	last := ""
	for _, name := range slices.Sorted(maps.Keys(c)) {
		group, member, grouped := strings.Cut(name, ": ")
		if !grouped {
			fmt.Fprintf(w, "%10d  %s\n", c[name], name)
			continue
		}
		if group != last {
			fmt.Fprintf(w, "%10d  %s\n", c.sum(group+": "), group)
		}
		last = group
		fmt.Fprintf(w, "%20d  %s\n", c[name], member)
	}
}

// fullRun is the length from which a run must have had everything.
const fullRun = time.Minute

// required returns the names of the counters that must be above zero, or else a run of this length has tested too little.
func required(o options, workloads []workload, faults []fault) []string {
	names := []string{memoryHits, diskHits, faultsOf}
	if o.only != "" {
		names = []string{"reads"}
	}
	if o.length < fullRun {
		return names
	}
	for _, w := range workloads {
		names = append(names, w.shows...)
	}
	for _, f := range faults {
		names = append(names, faultsOf+f.name)
	}
	return names
}
