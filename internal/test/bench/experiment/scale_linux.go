package experiment

import "time"

// Scale says how much is measured, and how long.
type Scale struct {
	Items         uint32 // in each server, where their number is not what is asked
	ValueSize     uint32
	Shards        int // of a cluster
	Rounds        int
	Warm, Measure time.Duration

	// For measurements that need fewer rounds, or shorter ones.
	FewRounds    int
	ShortMeasure time.Duration

	Loads []float64 // shares of the lowest peak, the same for all
	Own   []float64 // shares of each server's own peak
	Open  time.Duration
	Surge time.Duration // of overload before it is measured

	CrowdPart int // crowds are divided by it

	MemoryItems uint32 // most items of the memory experiment
	MemoryBytes int64  // and most bytes of values
	MemorySizes []uint32
	FullItems   []uint32 // about how many a full cache holds
	ShareSizes  []uint32
	LargeSizes  []uint32
	ShiftLimit  int64 // also for ShareSizes and LargeSizes
	ShiftSizes  []uint32

	Held        []int64 // bytes of values while pauses are measured
	PauseRounds int     // of Open each; many, as one stall of the machine decides a round

	RSSKeys   uint32 // popular keys, where hit ratios are measured
	RSSLength int    // requests for them
	Demands   []demand

	TierRounds   int   // of ShortMeasure each; many, as the difference is small
	TierMemory   int64 // of a server with ten times as much data
	RestartBytes int64 // on disk
	NodeBytes    int64 // of values in each node of a cluster, and in a shard that moves

	Rows     uint32 // of the database, where there is one
	Writers  []int
	Intents  []time.Duration // lengths of those that dying writers leave
	Deaths   int             // for each length
	Unfenced time.Duration   // how long a key is watched that no reader can fence
}

const mib = 1 << 20

// Quick returns the scale of a trial run, which takes some minutes.
func Quick() Scale {
	return Scale{
		Items: 200_000, ValueSize: 100, Shards: 1024, Rounds: 3, Warm: 100 * time.Millisecond, Measure: 250 * time.Millisecond,
		FewRounds: 1, ShortMeasure: 300 * time.Millisecond,
		Loads: []float64{0.5, 0.8}, Own: []float64{0.5}, Open: 500 * time.Millisecond, Surge: 2 * time.Second,
		CrowdPart:   1,
		MemoryItems: 200_000, MemoryBytes: 128 * mib, MemorySizes: []uint32{10, 100, 1000},
		FullItems:  []uint32{1_000_000},
		ShareSizes: []uint32{1000},
		LargeSizes: []uint32{100_000},
		ShiftLimit: 64 * mib, ShiftSizes: []uint32{100, 1000, 300},
		Held: []int64{256 * mib}, PauseRounds: 3,
		TierRounds: 5, TierMemory: 32 * mib, RestartBytes: 512 * mib, NodeBytes: 64 * mib,
		RSSKeys: 400_000, RSSLength: 500_000, Demands: []demand{zipf09, oneHitWonders, sizesShift},
		Rows: 10_000, Writers: []int{1, 8, 32},
		Intents: []time.Duration{time.Second}, Deaths: 3, Unfenced: time.Second,
	}
}

// Full returns the scale of the published page, which takes some 45 minutes on two cores.
func Full() Scale {
	return Scale{
		Items: 1_000_000, ValueSize: 100, Shards: 1024, Rounds: 5, Warm: 200 * time.Millisecond, Measure: time.Second,
		FewRounds: 3, ShortMeasure: 500 * time.Millisecond,
		Loads: []float64{0.2, 0.5, 0.65, 0.8, 0.9}, Own: []float64{0.5, 0.8}, Open: 3 * time.Second, Surge: 2 * time.Second,
		CrowdPart:   1,
		MemoryItems: 1_000_000, MemoryBytes: 1024 * mib, MemorySizes: []uint32{10, 30, 100, 300, 1000, 4000, 16000, 64000},
		FullItems:  []uint32{1_000_000, 10_000_000, 50_000_000},
		ShareSizes: []uint32{100, 1000, 10_000, 100_000},
		LargeSizes: []uint32{100, 10_000, 100_000, 1_000_000},
		ShiftLimit: 256 * mib, ShiftSizes: []uint32{100, 1000, 300, 4000, 100},
		Held: []int64{64 * mib, 8 * 1024 * mib}, PauseRounds: 9,
		TierRounds: 11, TierMemory: 128 * mib, RestartBytes: 5 * 1024 * mib, NodeBytes: 256 * mib,
		RSSKeys: 2_000_000, RSSLength: 3_000_000, Demands: demands,
		Rows: 20_000, Writers: []int{1, 8, 32},
		Intents: []time.Duration{time.Second, 5 * time.Second}, Deaths: 10, Unfenced: 5 * time.Second,
	}
}
