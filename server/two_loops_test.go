package server

import (
	"bytes"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard/single"
)

const keysOfWorker = 1 << 17

var workerValue = strings.Repeat("v", 100) + "\r\n"

// workerLoad gives one worker batches of 16 requests for keys of its own, without the network.
type workerLoad struct {
	conn           transport.Handler
	firstKey       int
	keys           [16]int
	tokens         [16][]byte
	copyFlags      string // of an lg that asks for a copy
	requests, room []byte
	wrong          []byte // the first unexpected replies
}

// newWorkerLoad fills the worker's keys.
func newWorkerLoad(b *testing.B, s *Server, worker int) *workerLoad {
	addr := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 50000 + worker}
	l := &workerLoad{
		conn:     s.commands.NewWorker(worker).NewHandler(addr, addr, reply.Discard(s.budget)),
		firstKey: worker * keysOfWorker, copyFlags: " v f D " + dial(b, s).join(), room: make([]byte, 64<<10),
	}
	for at := 0; at < keysOfWorker; at += len(l.keys) {
		for i := range l.keys {
			l.keys[i] = l.firstKey + at + i
		}
		l.fill()
	}
	return l
}

// send sends a request for each key, and returns the replies, the first of which must begin with want.
func (l *workerLoad) send(verb, flags, want string) []byte {
	l.requests = l.requests[:0]
	for i, key := range l.keys {
		l.requests = append(append(l.requests, verb...), " product:"...)
		l.requests = append(strconv.AppendInt(l.requests, int64(10_000_000+key), 10), flags...)
		if verb == "ls" {
			l.requests = append(l.requests, l.tokens[i]...)
		}
		l.requests = append(l.requests, "\r\n"...)
		if verb == "ls" || verb == "set" {
			l.requests = append(l.requests, workerValue...)
		}
	}
	batch := l.conn.Feed(l.requests, l.room)
	if l.wrong == nil && (batch.Used != len(l.requests) || !bytes.HasPrefix(batch.Replies, []byte(want))) {
		l.wrong = slices.Concat(l.requests, batch.Replies)
	}
	return batch.Replies
}

func (l *workerLoad) fill() {
	rest := l.send("lg", " v f D", "LE L")
	for i := range l.tokens {
		_, rest, _ = bytes.Cut(rest, []byte("LE L"))
		token, _, _ := bytes.Cut(rest, []byte(" "))
		l.tokens[i] = append(l.tokens[i][:0], token...)
	}
	l.send("ls", " 100 T600 L", "HD")
}

// nanosPerKey runs two loads at once, for a moment.
func nanosPerKey(loads [2]*workerLoad, work func(*workerLoad)) float64 {
	const turn = 20 * time.Millisecond
	var running sync.WaitGroup
	var keys atomic.Int64
	for _, l := range loads {
		running.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			done := 0
			for end := time.Now().Add(turn); time.Now().Before(end); done += len(l.keys) {
				first, oddStride := rand.N(keysOfWorker), 2*rand.N(keysOfWorker/2)+1
				for i := range l.keys {
					l.keys[i] = l.firstKey + (first+i*oddStride)%keysOfWorker
				}
				work(l)
			}
			keys.Add(int64(done))
		})
	}
	running.Wait()
	return float64(len(loads)) * float64(turn) / float64(keys.Load())
}

// loadsOfANode starts a node with the keys of two workers.
func loadsOfANode(b *testing.B) [2]*workerLoad {
	s := start(b, func(c *Config) {
		keeper, err := single.Ephemeral(single.Options{Shards: 1024, ClusterID: "test"}, true)
		require.NoError(b, err)
		require.NoError(b, c.Keeper.(*single.Keeper).Close())
		b.Cleanup(func() { _ = keeper.Close() })
		c.Keeper, c.Memory, c.NoSuccessor = keeper, 1<<30, true
	})
	return [2]*workerLoad{newWorkerLoad(b, s, 0), newWorkerLoad(b, s, 1)}
}

// BenchmarkTwoWorkers shows what two workers lose to the locks and the memory that a node shares. In alternating rounds, they work in
// one node, and in two. It reports medians, which include the composing of the requests, and needs two idle cores.
func BenchmarkTwoWorkers(b *testing.B) {
	for _, c := range []struct {
		name string
		work func(*workerLoad)
	}{
		{"get", func(l *workerLoad) { l.send("get", "", "VALUE") }},
		{"set", func(l *workerLoad) { l.send("set", " 0 600 100", "STORED") }},
		{"hit", func(l *workerLoad) { l.send("lg", " v f D", "VA 100") }},
		{"copy", func(l *workerLoad) { l.send("lg", l.copyFlags, "VA 100 f0 N") }},
		{"cycle", func(l *workerLoad) { l.send("ld", "", "HD"); l.fill() }},
	} {
		b.Run(c.name, func(b *testing.B) {
			together, apart := loadsOfANode(b), [2]*workerLoad{loadsOfANode(b)[0], loadsOfANode(b)[1]}
			var times, ratios []float64
			for b.Loop() {
				nanos := nanosPerKey(apart, c.work)
				times = append(times, nanos)
				ratios = append(ratios, nanosPerKey(together, c.work)/nanos)
			}
			for _, l := range slices.Concat(together[:], apart[:]) {
				require.Empty(b, string(l.wrong))
			}
			median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
			b.ReportMetric(0, "ns/op") // a round has a fixed length
			b.ReportMetric(median(times), "ns/key-in-two-nodes")
			b.ReportMetric(median(ratios), "one-node/two-nodes")
		})
	}
}
