package control

import "github.com/leasecache/leasecache/shard"

// recoveredEpochs is how far a recovery raises every epoch: above all that the lost majority
// can have reached.
const recoveredEpochs = 1 << 12

// Recover turns the state of a member whose majority is lost, or of a backup, into the first
// state of a new incarnation. There may be entries that this state does not have, and nodes
// that still serve by them. So all shards belong to a session without a node, for which a
// leader waits before it assigns owners; every epoch is far above any that was used; and
// anything may be outstanding in the source. Waiting times and closures are the longest that
// settings allow, because those of the lost nodes may have been longer than the ones known
// here. Members stay, and so does the cluster's id, by which the source knows its fences.
//
// incarnation must be new: other nodes with the old one are refused.
func (st *State) Recover(incarnation uint64) bool {
	for i := range st.Shards {
		if st.Shards[i].Epoch > shard.MaxEpoch-recoveredEpochs-1 {
			return false
		}
	}
	st.Incarnation = incarnation
	st.Index++ // a unique number for the session
	unknown := shard.Session(st.Index)
	clear(st.Sessions)
	st.Offline = nil
	st.Sessions[unknown] = Session{TTL: MaxTTL, Wait: st.Settings.Wait(MaxTTL)}
	for id, m := range st.Members {
		m.Session = 0
		if m.Removed {
			delete(st.Members, id)
			continue
		}
		st.Members[id] = m
	}
	for i := range st.Shards {
		s := &st.Shards[i]
		s.Session, s.Via, s.Transfer = unknown, 0, Transfer{}
		s.Epoch += recoveredEpochs
		s.Since = s.Epoch
		s.DoubtBelow = s.Epoch.Base()
		s.TagFloor = s.Epoch.Base()
		s.Noted = shard.Note{Bounded: MaxIntent}
		st.dropValues(s)
		s.NearWait = 0 // near sessions end within their owners' sessions
	}
	st.Version += 1 << 32 // above the versions of maps that lost nodes gave to clients
	return true
}
