package turns

import "time"

// window decides how many places a key has, as TCP does for packets. Its first commits show how long a write takes among few
// writers. A commit that is about as quick adds a place, and a slower one takes half a place away.
//
// So the places double in each round while the writers change different rows. On one row, twice the writers take twice as long.
type window struct {
	least int
	extra float64
	last  time.Duration // the time of the last commit

	usual     time.Duration // the mean of the samples
	samples   int
	confirmed time.Time // when a commit was last sampled, or was quick
}

const (
	maxSamples = 8
	// resampleAfter is how long all commits must be slow before that counts as usual.
	resampleAfter = 2 * time.Second
)

func (w *window) places() int { return w.least + int(w.extra) }

// committed takes the commit of one of several holders.
func (w *window) committed(t *Turn, holders int, hasWaiters bool) {
	now := time.Now()
	w.last = now.Sub(t.began)
	switch {
	case w.isQuick(t):
		w.confirmed = now
		if hasWaiters {
			// Stuck holders may have taken more than the places.
			w.extra = max(w.extra+1, float64(holders-w.least))
		}
	case w.extra > 0:
		w.extra -= 0.5
	case now.Sub(w.confirmed) > max(resampleAfter, 4*w.last):
		w.samples = 0
	}
	if w.samples < maxSamples {
		w.samples++
		w.usual += (w.last - w.usual) / time.Duration(w.samples)
		w.confirmed = now
	}
}

// isQuick judges the last commit. Twice its time must still fit into a turn, because the next round may have twice the writers.
func (w *window) isQuick(t *Turn) bool {
	tolerated := w.usual * 3 / 2
	if t.hadOwnKey { // so it has probably written a row of its own
		tolerated = 2 * w.usual
	}
	return w.last < min(tolerated, t.limit/3)
}
