package memory

import "time"

// split divides a partition between probation and the proven queue. A small probation resists scans, but loses items that are stored now and
// read later. So probation grows while the items that it evicts are missed more often than those that the proven queue evicts.
type split struct {
	extra int // percent of the segments that probation has beyond leastProbation

	evicted, missed [2]float64 // recently, by queue
	pending         int        // evictions since the last step

	// A proven segment is idle if no sweep has reached it for a whole period. Those are the ones up to the seq idle.
	idle, periodSeq uint64
	periodBegan     int64
}

const (
	leastProbation, mostProbation = 10, 90 // percent
	splitStep                     = 2
	stepsPerTurnover              = 16

	// A period lasts at least this long, and until twice the partition's memory was filled.
	leastPeriod = int64(time.Minute)
)

// probationShare is how many segments probation has under pressure.
func (p *Partition) probationShare() int {
	return max(1, p.seg.limit*(leastProbation+p.split.extra)/100)
}

// noteMiss counts a miss for the queue from which its key was evicted, if that is still known.
func (p *Partition) noteMiss(hash uint64) {
	if from, ok := p.ghosts.miss(hash); ok {
		p.split.missed[from-probation]++
	}
}

// noteEviction leaves the trace of an item, and adapts the split from time to time.
func (p *Partition) noteEviction(hash uint64, from use) {
	p.ghosts.remember(hash, from)
	s := &p.split
	s.evicted[from-probation]++
	s.pending++
	if s.pending < p.items/stepsPerTurnover {
		return
	}
	s.step()
	if p.seg.seq-s.periodSeq >= 2*uint64(p.seg.limit) && p.now-s.periodBegan >= leastPeriod {
		s.idle, s.periodSeq, s.periodBegan = s.periodSeq, p.seg.seq, p.now
	}
}

func (s *split) step() {
	const noise = 0.005 // well above the share of traces that match by chance
	ofNew, ofProven := s.missed[0]/(s.evicted[0]+1), s.missed[1]/(s.evicted[1]+1)
	switch {
	case ofNew > 2*ofProven+noise:
		s.extra = min(s.extra+splitStep, mostProbation-leastProbation)
	case ofNew < 2*ofProven-noise:
		s.extra = max(s.extra-splitStep, 0)
	}
	for i := range s.evicted {
		s.evicted[i] -= s.evicted[i] / stepsPerTurnover
		s.missed[i] -= s.missed[i] / stepsPerTurnover
	}
	s.pending = 0
}
