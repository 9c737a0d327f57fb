package follow

// recent has what the log has invalidated since the last heartbeat but one, for a Stream whose AwaitVisible can be wrong.
//
// A heartbeat is sent only after the commit of the one before it has returned. On a server that makes commits visible in the order of its log,
// all commits before that one are visible by then. So a commit is visible when the second heartbeat behind it arrives.
type recent struct {
	older, newer batch
	repeats      int // how many more heartbeats repeat both
}

// maxRecent is how many names each of the two may have. Beyond it, a flush stands in for them.
const maxRecent = 1 << 16

// KeepRecent makes c remember its recent invalidations, for RepeatRecent. Call it before all changes.
func (c *Changes) KeepRecent() { c.recent = new(recent) }

// RepeatRecent says that commits around this place in the log may be invalidated before they are visible. The next two heartbeats repeat that.
func (c *Changes) RepeatRecent() { c.recent.repeats = 2 }

func (r *recent) add(b *batch, all func() []string) {
	r.newer.merge(batch{keys: b.keys, tags: b.tags, tagged: b.tagged, prefixes: b.prefixes})
	if r.newer.size() > maxRecent {
		r.newer = batch{prefixes: all(), reasons: []string{"too many changes to repeat their invalidation"}}
	}
}

// arrived adds the recent invalidations to the batch of the follower's own heartbeat, if they are to be repeated.
func (r *recent) arrived(to *batch) {
	if r.repeats > 0 {
		r.repeats--
		to.merge(r.older)
		to.merge(r.newer)
	}
	r.older, r.newer = r.newer, batch{}
}
