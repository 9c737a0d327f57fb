package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

type product struct {
	Name  string
	Cents int64
}

// offer is a value with references, of which each hit needs its own copy.
type offer struct {
	Product *product
	Labels  []string
}

var pencilOffer = offer{&product{"pencil", 120}, []string{"office", "wood", "new"}}

// nearLibrary has one product, which one client reads through its copy and another writes.
type nearLibrary struct {
	name  string
	read  func() (cents int64, err error)
	write func(cents int64) error // returns when it is acknowledged; nil if only hits are measured
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// BenchmarkNear compares cache.Near with DoCache of rueidis. It needs valkey-server.
func BenchmarkNear(b *testing.B) {
	if _, err := exec.LookPath("valkey-server"); err != nil {
		b.Skip(err)
	}
	ctx, dir := b.Context(), b.TempDir()
	var servers sync.WaitGroup
	b.Cleanup(servers.Wait)
	start := func(program string, args ...string) (addr string, pid int) {
		addr, pid, err := startServer(ctx, &servers, program, args...)
		return must(addr, err), pid
	}
	must(0, buildPrograms(ctx, dir))
	node, nodePID := start(dir+"/leasecached", "--listen", "127.0.0.1:$PORT", "--admin", "none", "--cluster", "127.0.0.1:"+must(freePort()),
		"--data-dir", dir+"/data", "--log-level", "warn")
	valkey, valkeyPID := start("valkey-server", "--bind", "127.0.0.1", "--port", "$PORT", "--save", "", "--loglevel", "warning")

	var row atomic.Int64
	newProducts := func(b *testing.B) *cache.Cache[int64, product] {
		c := must(client.New(client.Options{Addr: node, RequireCache: true, RequestTimeout: timeout}))
		b.Cleanup(func() { _ = c.Close() })
		return cache.New(c, "product", func(context.Context, int64) (product, error) { return product{"pencil", row.Load()}, nil }, cache.Near())
	}
	reader, writer := newProducts(b), newProducts(b)
	ours := nearLibrary{
		name:  "leasecache",
		read:  func() (int64, error) { p, err := reader.Get(ctx, 7); return p.Cents, err },
		write: func(cents int64) error { row.Store(cents); return writer.Invalidate(ctx, 7) },
	}
	c := must(client.New(client.Options{Addr: node, RequireCache: true, RequestTimeout: timeout}))
	b.Cleanup(func() { _ = c.Close() })
	offers := cache.New(c, "offer", func(context.Context, int64) (offer, error) { return pencilOffer, nil }, cache.Near())
	withReferences := nearLibrary{
		name: "leasecache with references",
		read: func() (int64, error) { _, err := offers.Get(ctx, 7); return 0, err },
	}
	for range 100 { // until the node serves
		_, _ = withReferences.read()
		time.Sleep(30 * time.Millisecond)
	}
	theirs := rueidisLibraries(b, valkey)
	for _, l := range append([]nearLibrary{ours, withReferences}, theirs...) {
		if l.write != nil {
			b.Run("after a write/"+l.name, l.countOldReads)
		}
		for _, goroutines := range []int{1, 8} {
			b.Run(fmt.Sprint("hit/", l.name, "/", goroutines), func(b *testing.B) {
				inParallel(b, goroutines, func(int) { must(l.read()) })
			})
		}
	}
	b.Run("200 clients/leasecache", func(b *testing.B) {
		ours.serveCrowd(b, nodePID, func() func() {
			products := newProducts(b)
			return func() { must(products.Get(ctx, 7)) }
		})
	})
	b.Run("200 clients/rueidis", func(b *testing.B) {
		theirs[0].serveCrowd(b, valkeyPID, func() func() {
			c := must(rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{valkey}}))
			b.Cleanup(c.Close)
			return func() { must(c.DoCache(ctx, c.B().Get().Key("product:7").Cache(), time.Hour).AsBytes()) }
		})
	})
}

// serveCrowd lets 200 clients read the product every 20 ms. It measures the server without writes, and then a write.
func (l nearLibrary) serveCrowd(b *testing.B, server int, newReader func() (read func())) {
	var readers sync.WaitGroup
	defer readers.Wait()
	reading, stop := context.WithCancel(b.Context())
	defer stop()
	for range 200 {
		read := newReader()
		readers.Go(func() {
			for reading.Err() == nil {
				read()
				time.Sleep(20 * time.Millisecond)
			}
		})
		time.Sleep(5 * time.Millisecond)
	}
	time.Sleep(time.Second)
	const length = 4 * time.Second
	before := serverTime(server)
	time.Sleep(length)
	b.ReportMetric(100*(serverTime(server)-before).Seconds()/length.Seconds(), "%core")

	const writes = 20
	var took time.Duration
	for cents := range int64(writes) {
		began := time.Now()
		must(0, l.write(cents))
		took += time.Since(began)
		time.Sleep(200 * time.Millisecond)
	}
	b.ReportMetric(took.Seconds()*1000/writes, "ms/write")
	b.ReportMetric(0, "ns/op")
}

func rueidisLibraries(b *testing.B, addr string) []nearLibrary {
	ctx, o := b.Context(), rueidis.ClientOption{InitAddress: []string{addr}}
	reader, writer := must(rueidis.NewClient(o)), must(rueidis.NewClient(o))
	b.Cleanup(reader.Close)
	b.Cleanup(writer.Close)
	get := func() ([]byte, error) {
		return reader.DoCache(ctx, reader.B().Get().Key("product:7").Cache(), time.Hour).AsBytes()
	}
	must(0, writer.Do(ctx, writer.B().Set().Key("offer:7").Value(rueidis.JSON(pencilOffer)).Build()).Error())
	return []nearLibrary{{
		name: "rueidis",
		read: func() (int64, error) {
			var p product
			err := json.Unmarshal(must(get()), &p)
			return p.Cents, err
		},
		write: func(cents int64) error {
			return writer.Do(ctx, writer.B().Set().Key("product:7").Value(rueidis.JSON(product{"pencil", cents})).Build()).Error()
		},
	}, {
		name: "rueidis with references",
		read: func() (int64, error) {
			return 0, json.Unmarshal(must(reader.DoCache(ctx, reader.B().Get().Key("offer:7").Cache(), time.Hour).AsBytes()), new(offer))
		},
	}, {
		name: "rueidis without decoding",
		read: func() (int64, error) { _, err := get(); return 0, err },
	}}
}

// countOldReads reads once after each acknowledged write of a key that has a copy.
func (l nearLibrary) countOldReads(b *testing.B) {
	const writes = 200
	old, took := 0, time.Duration(0)
	for cents := range int64(writes + 1) {
		began := time.Now()
		must(0, l.write(cents))
		if cents > 0 { // the first write finds no copy
			took += time.Since(began)
		}
		if must(l.read()) != cents {
			old++
		}
		for range 3 { // until it has a copy again
			time.Sleep(5 * time.Millisecond)
			must(l.read())
		}
	}
	b.ReportMetric(100*float64(old)/writes, "%old")
	b.ReportMetric(took.Seconds()*1000/writes, "ms/write")
	b.ReportMetric(0, "ns/op")
}

func inParallel(b *testing.B, goroutines int, read func(i int)) {
	b.ReportAllocs()
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for i := range b.N / goroutines {
				read(i)
			}
		})
	}
	all.Wait()
}
