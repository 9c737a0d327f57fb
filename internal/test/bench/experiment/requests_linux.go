package experiment

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/leasecache/leasecache/internal/test/bench/load"
)

// demand is a way in which clients ask for keys. Popularity follows Zipf's law; at
// turns the rank that was drawn for request i into a request, nil: the key of that
// rank with a value of usualSize bytes. A key always has the same size.
type demand struct {
	name  string
	alpha float64 // exponent of Zipf's law
	at    func(g *requests, i int, rank uint32) load.Request
}

const usualSize = 100

// requests are n requests for keys popular keys, the same in every run.
type requests struct {
	keys   uint32
	n      int
	random *rand.Rand
}

var (
	zipf09 = demand{"Zipf 0.9", 0.9, nil}

	// Eight times during the run, a job reads rarely used keys in order.
	scans = demand{"scans", 0.9, func(g *requests, i int, rank uint32) load.Request {
		if at := uint32(i % (g.n / 8)); at%2 == 1 && at/2 < g.keys/16 {
			rank = g.keys + at/2
		}
		return load.Request{Key: rank, Size: usualSize}
	}}

	// 40 % of the requests are for keys that are requested only once.
	oneHitWonders = demand{"one-hit wonders", 1.0, func(g *requests, i int, rank uint32) load.Request {
		if g.random.Float64() < 0.4 {
			rank = g.keys + uint32(i)
		}
		return load.Request{Key: rank, Size: usualSize}
	}}

	// Different keys are popular in each tenth of the run.
	popularityShifts = demand{"popularity shifts", 1.0, func(g *requests, i int, rank uint32) load.Request {
		phase := uint32(i * 10 / g.n)
		return load.Request{Key: (rank + phase*(g.keys/10)) % g.keys, Size: usualSize}
	}}

	// Value sizes are log-normal, with a median of 200 bytes.
	sizesMixed = demand{"sizes mixed", 0.9, func(_ *requests, _ int, rank uint32) load.Request {
		size := 200 * math.Exp(1.2*rand.New(rand.NewPCG(uint64(rank), 0)).NormFloat64())
		return load.Request{Key: rank, Size: uint32(min(max(size, 10), 16<<10))}
	}}

	// Value sizes change from 64–128 bytes to 600–1200, and then to 200–400.
	sizesShift = demand{"sizes shift", 0.9, func(g *requests, i int, rank uint32) load.Request {
		set := uint32(min(max(3*float64(i)/float64(g.n)-1+g.random.Float64(), 0), 2))
		least := [...]uint32{64, 600, 200}[set]
		return load.Request{Key: set*g.keys + rank, Size: least + rank%least}
	}}

	// Every third request is for a new key, which stores it. The others read such a key, on average after a sixth of the cache was stored behind it.
	readLater = demand{"stored, read later", 0, func(g *requests, i int, _ uint32) load.Request {
		key := i / 3
		if i%3 > 0 {
			key = max(0, key-int(g.random.ExpFloat64()*float64(g.n/3/2/6)))
		}
		return load.Request{Key: uint32(key), Size: usualSize}
	}}

	demands = []demand{
		{"Zipf 0.7", 0.7, nil}, zipf09, {"Zipf 1.0", 1.0, nil}, {"Zipf 1.2", 1.2, nil},
		scans, oneHitWonders, popularityShifts, sizesMixed, sizesShift, readLater,
	}
)

// requests draws n requests. The standard library's Zipf takes no exponent up to 1,
// so ranks are looked up in the sums of their weights.
func (d *demand) requests(keys uint32, n int) []load.Request {
	g := &requests{keys, n, rand.New(rand.NewPCG(20, 26))}
	sums := make([]float64, keys)
	sum := 0.0
	for i := range sums {
		sum += math.Pow(float64(i+1), -d.alpha)
		sums[i] = sum
	}
	out := make([]load.Request, n)
	for i := range out {
		rank, _ := slices.BinarySearch(sums, g.random.Float64()*sum)
		out[i] = (load.Request{Key: uint32(rank), Size: usualSize})
		if d.at != nil {
			out[i] = d.at(g, i, uint32(rank))
		}
	}
	return out
}
