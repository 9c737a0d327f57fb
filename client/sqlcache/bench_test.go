package sqlcache_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// BenchmarkQueries measures a join of two tables in a small schema.
func BenchmarkQueries(b *testing.B) {
	w := followed.New(b, database.Postgres, smallSchema).Start()
	p := newProgram(b, w, w.Admin, client.Options{})
	names := p.cacheOf(authorOfBook)
	plain := cache.New(p.c, "plain", func(ctx context.Context, id int) (string, error) { return textOf(ctx, w.Admin, authorOfBook, id) })
	requests := 0
	p.c.Observe(client.Observer{Request: func(context.Context, client.RequestEvent) { requests++ }})
	read := func(name string, from *cache.Cache[int, string], id func() int) {
		b.Run(name, func(b *testing.B) {
			requests = 0
			for b.Loop() {
				_, err := from.Get(b.Context(), id())
				require.NoError(b, err)
			}
			b.ReportMetric(float64(requests)/float64(b.N), "trips/op")
		})
	}
	next := 1
	one, fresh := func() int { return 1 }, func() int { next++; return next }
	read("plain hit", plain, one)
	read("hit", names, one)
	read("plain miss", plain, fresh)
	read("miss", names, fresh)
	b.Run("wait", func(b *testing.B) { benchmarkWait(b, w, p) })
}

func benchmarkWait(b *testing.B, w *followed.World, p *program) {
	var took []time.Duration
	for b.Loop() {
		w.Exec("UPDATE author SET name = name WHERE id = 1")
		began := time.Now()
		p.wait()
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkManyTables measures Wait, and the CPU time of an idle follower and its database, with 300 tables of ten columns. It needs Linux.
func BenchmarkManyTables(b *testing.B) {
	w := followed.New(b, database.Postgres, smallSchema)
	for i := range 298 {
		w.Exec(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, a int, b int, c int, d int, e text, f text, g text, h date, i date)", i))
	}
	w.Exec("VACUUM ANALYZE")
	w.Start()
	ticks := ticksOf(b, w)
	b.Run("idle", func(b *testing.B) {
		before := ticks()
		for b.Loop() {
			time.Sleep(20 * time.Second)
		}
		b.ReportMetric(float64(ticks()-before)/b.Elapsed().Seconds(), "%core")
		b.ReportMetric(0, "ns/op")
	})
	b.Run("wait", func(b *testing.B) { benchmarkWait(b, w, newProgram(b, w, w.Admin, client.Options{})) })
}

// ticksOf returns the clock for the CPU time of the database and the follower.
func ticksOf(b *testing.B, w *followed.World) func() int {
	var dir string
	require.NoError(b, w.Admin.QueryRow("SHOW data_directory").Scan(&dir))
	file, err := os.ReadFile(filepath.Join(dir, "postmaster.pid"))
	require.NoError(b, err)
	var server int
	_, err = fmt.Sscan(string(file), &server)
	require.NoError(b, err)
	return func() (n int) { // hundredths of a second, with those of the connections that have ended
		all, err := procfs.AllProcs()
		require.NoError(b, err)
		for _, proc := range all {
			if s, err := proc.Stat(); err == nil && (s.PID == server || s.PPID == server || w.Follower() != nil && s.PID == w.Follower().Pid) {
				n += int(s.UTime+s.STime) + s.CUTime + s.CSTime
			}
		}
		return n
	}
}
