package experiment

import (
	"context"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

func largeValues(ctx context.Context, b *Bench) {
	for _, size := range b.Scale.LargeSizes {
		fit := uint32(b.Scale.ShiftLimit / int64(size+load.KeyLen))
		var servers []*target.Server
		for _, k := range b.Kinds {
			s := b.start(ctx, k, target.Options{Memory: b.Scale.ShiftLimit})
			fill(s, load.Workload{Keys: fit / 4, Size: size})
			servers = append(servers, s)
		}
		measure := func(name string, w load.Workload) {
			w.Conns, w.Size = 16, size
			b.shortRounds(ctx, name, float64(size), b.on(servers, w))
		}
		measure(report.GetSized, load.Workload{Keys: fit / 4})
		for _, s := range servers {
			fill(s, load.Workload{First: fit, Keys: fit, Size: size, Lenient: true})
		}
		measure(report.SetFull, load.Workload{First: 2 * fit, Keys: 1 << 30, Sets: 1, MayMiss: true, Lenient: true})
		ok(b.end())
	}
}
