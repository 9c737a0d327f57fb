package experiment

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// smallestLimit is the smallest --memory that leasecached accepts by default.
const smallestLimit = 16 * mib

// memory measures what an item needs beyond its key and its value: the growth of resident memory,
// divided by the number of items. Every size gets a new server.
func memory(ctx context.Context, b *Bench) {
	for _, size := range b.Scale.MemorySizes {
		n := uint32(min(int64(b.Scale.MemoryItems), b.Scale.MemoryBytes/int64(size)))
		for _, k := range b.Kinds {
			s := b.start(ctx, k, target.Options{Memory: max(256*mib, 2*int64(n)*(int64(size)+150))})
			// A few items first: what the first ones allocate belongs to no item.
			fill(s, load.Workload{Keys: 100, Size: size})
			empty := must(s.Anonymous())
			fill(s, load.Workload{Keys: n, Size: size})
			full, held := must(s.Anonymous()), must(s.Items())
			if held < int64(n) {
				ok(fmt.Errorf("%s holds %d of %d values of %d bytes, although it has room", s.Name, held, n, size))
			}
			p := report.Point{Case: report.Memory, X: float64(size), Server: s.Name}
			p.Add(report.Items, float64(held))
			p.Add(report.RSS, float64(must(s.RSS())))
			p.Add(report.Overhead, float64(full-empty)/float64(n)-load.KeyLen-float64(size))
			b.add(p)
			ok(b.end())
		}
	}
}

// full stores a quarter more than leasecached can hold, and measures whether the process stays within
// its limit.
func full(ctx context.Context, b *Bench) {
	const item = 150 // about what an item of 100 bytes needs of --memory in a full cache
	for _, n := range b.Scale.FullItems {
		limit := max(smallestLimit, int64(n)*item)
		s := b.start(ctx, b.Kinds[0], target.Options{Memory: limit})
		fill(s, load.Workload{Keys: uint32(limit / item / 4 * 5), Size: 100, Lenient: true})
		p := report.Point{Case: report.Full, X: float64(n), Server: s.Name}
		p.Add(report.Limit, float64(limit))
		p.Add(report.RSS, float64(must(s.RSS())))
		p.Add(report.Items, float64(must(s.Items())))
		b.add(p)
		ok(b.end())
	}
}

// valueShare measures how much of the resident memory of a full server holds values. Every size gets a new server.
func valueShare(ctx context.Context, b *Bench) {
	limit := b.Scale.ShiftLimit
	for _, size := range b.Scale.ShareSizes {
		for _, k := range b.Kinds {
			s := b.start(ctx, k, target.Options{Memory: limit})
			fill(s, load.Workload{Keys: uint32(limit * 3 / 2 / int64(size)), Size: size, Lenient: true})
			p := report.Point{Case: report.Share, X: float64(size), Server: s.Name}
			p.Add(report.Limit, float64(limit))
			p.Add(report.RSS, float64(must(s.RSS())))
			p.Add(report.Held, float64(must(s.Items()))*float64(size))
			b.add(p)
			ok(b.end())
		}
	}
}

// shift fills servers far beyond their limit, again and again with values of another size: do they stay
// within the limit, and does the new size get the room?
func shift(ctx context.Context, b *Bench) {
	const probed = 20_000 // keys that are requested to learn how many are held
	limit := b.Scale.ShiftLimit
	for _, k := range b.Kinds {
		s := b.start(ctx, k, target.Options{Memory: limit})
		first := uint32(0)
		for phase, size := range b.Scale.ShiftSizes {
			ok(ctx.Err())
			payload := int64(size) + load.KeyLen
			n := uint32(limit * 3 / 2 / payload)
			stored := fill(s, load.Workload{First: first, Keys: n, Size: size, Lenient: true})
			found := must(load.Probe(s.Addr, s.Dialect(), func(yield func(load.Request) bool) {
				for k := first; k < first+n && yield(load.Request{Key: k, Size: size}); k += max(1, n/probed) {
				}
			}))
			p := report.Point{Case: fmt.Sprintf("%d. values of %d B", phase+1, size), X: float64(phase + 1), Server: s.Name}
			p.Add(report.Limit, float64(limit))
			p.Add(report.RSS, float64(must(s.RSS())))
			p.Add(report.Held, float64(found.Hits)/float64(found.Requests)*float64(n)*float64(payload))
			p.Add(report.Refused, float64(stored.Refused))
			b.add(p)
			first += n
		}
		ok(b.end())
	}
}

// equalRSS sends the same requests to every server, as a cache-aside client does. leasecached gets a
// limit with which it uses no more memory than memcached did.
func equalRSS(ctx context.Context, b *Bench) {
	for _, d := range b.Scale.Demands {
		requests := d.requests(b.Scale.RSSKeys, b.Scale.RSSLength)
		least := int64(0)
		for _, k := range b.Kinds {
			if k.Family != target.Memcached {
				continue
			}
			p, rss := b.replay(ctx, k, d.name, requests, halfOf(requests))
			b.add(p)
			if least == 0 || rss < least {
				least = rss
			}
		}
		for _, k := range b.Kinds {
			if k.Family != target.Leasecached || least == 0 {
				continue
			}
			// What leasecached uses beyond least is subtracted from its limit for the next try. If even the smallest limit
			// is too large, the page says so.
			p, rss := b.replay(ctx, k, d.name, requests, least)
			for limit, tries := least, 1; !report.Within(float64(rss), float64(least)) && limit > smallestLimit; tries++ {
				if tries == 8 {
					ok(fmt.Errorf("%s: no limit keeps it within %d MiB", k.Name, least/mib))
				}
				limit = max(smallestLimit, limit-(rss-least)*9/8)
				p, rss = b.replay(ctx, k, d.name, requests, limit)
			}
			b.add(p)
		}
	}
}

// halfOf is about half of what memcached would need to hold all requested values. The minimum makes the
// size of an empty process unimportant.
func halfOf(requests []load.Request) int64 {
	const item = 70 // bytes that memcached adds to key and value
	seen := make(map[uint32]bool)
	sum := int64(0)
	for _, r := range requests {
		if !seen[r.Key] {
			seen[r.Key] = true
			sum += load.KeyLen + int64(r.Size) + item
		}
	}
	return max(sum/2, 24*mib)
}

func (b *Bench) replay(ctx context.Context, k *target.Kind, name string, requests []load.Request, limit int64) (p report.Point, rss int64) {
	p = report.Point{Case: name, Server: k.Name}
	s := b.start(ctx, k, target.Options{Memory: limit})
	got := must(load.Replay(s.Addr, k.Dialect(), slices.Values(requests), len(requests)/4))
	rss = must(s.RSS())
	p.Add(report.Hits, float64(got.Hits)/float64(got.Requests))
	p.Add(report.RSS, float64(rss))
	p.Add(report.Limit, float64(limit))
	p.Add(report.Refused, float64(got.Refused))
	ok(b.end())
	return p, rss
}
