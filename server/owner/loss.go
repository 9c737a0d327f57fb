package owner

// Loss is a way to lose values that an operator can prevent.
type Loss int

const (
	NoRoom   Loss = iota // values that were evicted for those of an arriving shard, or did not fit
	TooLarge             // values above MaxRecordValue that were to leave memory
	CutShort             // shards that have left before all their values were sent
	Late                 // plain values whose last change did not reach the next owner in time
	ByFlush              // shards that have left without values because of a flush

	Losses // their number
)

func (w *Owner) lose(how Loss, n int) {
	if n > 0 && w.lost != nil {
		w.lost(how, n)
	}
}
