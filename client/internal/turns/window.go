package turns

import "time"

// window decides how many places a key has, as TCP does for packets. Some samples show how long a write takes among few
// writers. Then quick commits add places and slow ones take places away, until the mean time is half as long again, or twice as long.
//
// So the places double in each round while the writers change different rows. On one row, twice the writers take twice as long.
type window struct {
	least        int
	extra        float64
	last, recent time.Duration // the time of the last commit, and a moving mean

	usual    time.Duration // the mean of the samples
	samples  int
	since    time.Time // only later turns count, because the first ones may have waited for connections or for a lock
	until    time.Time // earlier turns are samples. The first commits alone would be the quickest ones
	wasUsual time.Time // when a commit last took a third of the usual time, or more
	fitted   time.Time // when the samples last fitted the commits
}

const (
	minSamples, maxSamples = 4, 8
	// resampleAfter is how long commits must be slow among few writers before that counts as usual.
	resampleAfter = 2 * time.Second
	// maxLoss is how many places one commit takes away at most.
	maxLoss = 4
)

func (w *window) places() int { return w.least + int(w.extra) }

// committed adapts the window to the time that one of several holders has needed to commit.
func (w *window) committed(t *Turn, holders int, hasWaiters bool) {
	now := time.Now()
	w.last = now.Sub(t.began)
	if w.last >= w.usual/3 {
		w.wasUsual = now
	}
	if w.isOutdated(now) {
		*w = window{least: w.least, last: w.last, since: now, fitted: now}
	}
	if t.isProbe && w.last < minStall { // it has passed stuck holders, so its place stays
		w.extra = max(w.extra, float64(holders-w.least))
	}
	if t.began.Before(w.since) {
		return
	}
	w.recent += (w.last - w.recent) / 32
	if w.samples < maxSamples {
		w.until = now
	}
	if t.began.Before(w.until) {
		w.samples++
		w.usual += (w.last - w.usual) / time.Duration(w.samples)
		w.recent = w.usual
	}
	change := w.change(t)
	if w.samples > minSamples && (hasWaiters || change < 0) {
		w.extra = max(w.extra+change, 0)
	}
	if w.recent < w.usual*3/2 || w.places() > 2*w.least && w.recent < 3*w.usual {
		w.fitted = now
	}
}

// isOutdated reports whether writes have become much quicker or slower than the samples.
func (w *window) isOutdated(now time.Time) bool {
	quicker := w.recent < w.usual/3 && now.Sub(w.wasUsual) > 4*w.usual
	return quicker || now.Sub(w.fitted) > max(resampleAfter, 8*w.last)
}

// change judges the last commit. Twice its time must still fit into a turn, because the next round may have more writers.
func (w *window) change(t *Turn) float64 {
	tolerated := w.usual * 3 / 2
	if t.hadOwnKey { // so it has probably written a row of its own
		tolerated = 2 * w.usual
	}
	tolerated = max(min(tolerated, t.limit/3), 1)
	return max(2-2*float64(w.last)/float64(tolerated), -maxLoss)
}
