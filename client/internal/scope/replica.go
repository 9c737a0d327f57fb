package scope

import "sync/atomic"

// Place says whether a load has run on a replica, or why not.
type Place int

// The places have the meaning of the fields of client.ReplicaStats.
const (
	OnReplica Place = iota
	NoLease
	Lagging
	Failed
	Unproven
)

// Places counts loads by their Place.
type Places [Unproven + 1]atomic.Uint64

// Record counts a load.
func (l *Loader) Record(p Place) {
	l.Counts[p].Add(1)
	if p == OnReplica {
		l.usedReplica.Store(true)
	}
}

// UsedReplica reports whether the loader's result comes from a replica, at least in part.
func (l *Loader) UsedReplica() bool { return l.usedReplica.Load() }
