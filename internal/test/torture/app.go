package main

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// intentLength is short, so that intents expire during faults.
const intentLength = 1500 * time.Millisecond

// app is an instance of a program that uses the typed client.
type app struct {
	run    *run
	client *client.Client
	caches map[*family]*cache.Cache[int64, []byte]
	// The values of these are made from other cached values, and no writer names them.
	pages, books *cache.Cache[int64, []byte]
	web          http.Handler
	groups       *cache.Generations
	lists        *cache.Cache[int64, []byte] // see addLists
}

func clientOptions(addrs []string, fence client.Fencer) client.Options {
	return client.Options{
		Addrs: addrs, Fencer: fence, Intent: intentLength,
		Lease: 2 * time.Second, MaxWait: 200 * time.Millisecond, RetryFor: 2 * time.Second,
		Logger: slog.New(slog.DiscardHandler), // the faults make it warn all the time
	}
}

const sweptShards = "shards that were fenced together"

// sqlFence is embedded under another name than its method Fence.
type sqlFence = sqlfence.Fence

type countingFence struct {
	*sqlFence
	run *run
}

func (f countingFence) FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error) {
	raised, err := f.sqlFence.FenceMany(ctx, cluster, tokens)
	if len(raised) > 1 {
		f.run.figures.add(sweptShards, int64(len(raised)))
	}
	return raised, err
}

// startApps installs the fence, and makes two instances: the writes of one must reach the readers of the other.
func (r *run) startApps() {
	for _, options := range [][]cache.Option{nil, {cache.Near()}} {
		c, err := client.New(clientOptions(r.listen[:], countingFence{r.fence, r}))
		r.must(err)
		r.Cleanup(func() { _ = c.Close() }) // the nodes are killed next
		if r.clusterID == "" {
			r.installFence(c)
		}
		r.apps = append(r.apps, r.newApp(c, options...))
	}
}

func (r *run) newApp(c *client.Client, options ...cache.Option) *app {
	a := &app{run: r, client: c, caches: map[*family]*cache.Cache[int64, []byte]{}}
	load := sqlfence.Load(r.fence, func(ctx context.Context, tx sqlfence.Conn, id int64) ([]byte, error) {
		row := r.table.byID[id]
		found, err := r.load(ctx, tx, row)
		return row.value(found[id]), err
	})
	for _, f := range r.table.families {
		a.caches[f] = cache.New(c, f.name, load, options...).Tagged(func(id int64, _ []byte) []string {
			if tag := r.table.byID[id].tag; tag != "" {
				return []string{tag}
			}
			return nil
		})
	}
	a.pages = cache.New(c, "page", func(ctx context.Context, id int64) ([]byte, error) {
		return a.caches[r.table.byID[id].family].Get(ctx, id)
	}, options...)
	a.addLists(load, options...)
	a.books = cache.NewBatch(c, "book", a.pages.GetMany)
	a.web = a.site("web", func(ctx context.Context, row *row) ([]byte, error) { return a.caches[row.family].Get(ctx, row.id) })
	return a
}

func (r *run) installFence(c *client.Client) {
	var info client.ClusterInfo
	r.await(func() {
		r.nodes.Await("the client learns the cluster's id", func() (err error) {
			info, err = c.Cluster(r.ctx)
			return err
		})
	})
	r.must(r.fence.Install(r.ctx, info.ID, info.Shards))
	r.clusterID = info.ID
}

// read reads a row, from the cache or the database.
func (a *app) read(row *row) { a.readFrom(a.caches[row.family], "the typed client", row) }

func (a *app) readFrom(from *cache.Cache[int64, []byte], reader string, row *row) {
	rd := beginRead(row)
	value, err := from.Get(a.run.ctx, row.id)
	if err != nil {
		a.run.figures.add("errors: Get", 1)
		return
	}
	a.run.figures.add("reads by: "+reader, 1)
	a.run.check(rd, value, reader)
}

// readSome reads up to two of the rows of a write. Directly after the write, a stale value is most likely to be seen.
func (r *run) readSome(rng *rand.Rand, rows []*row) {
	for range min(len(rows), 2) {
		pick(rng, r.apps...).read(pick(rng, rows...))
	}
}

// follow reads the rows of a write until an intent that is open now has expired and its doubt can be resolved.
func (r *run) follow(rng *rand.Rand, rows []*row) {
	for end := time.Now().Add(intentLength + 500*time.Millisecond); time.Now().Before(end) && r.sleep(50*time.Millisecond); {
		r.readSome(rng, rows)
	}
}
