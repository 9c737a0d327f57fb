package system

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

const (
	probeEvery = 50 * time.Millisecond
	probeLimit = 4 * time.Second // longer than a node waits for another
)

// shardWatch requests a key of each shard from a node at short intervals. Each request has a new connection,
// as the earlier ones may hang.
type shardWatch struct {
	begun time.Time
	stop  context.CancelFunc
	all   sync.WaitGroup

	mu      sync.Mutex
	first   map[int]success // received first, by shard
	last    map[int]success // sent last
	errors  map[int]string  // the newest error
	slowest time.Duration   // until an error
}

type success struct{ sent, received time.Time }

func watchShards(addr string, shards []int, of int) *shardWatch {
	ctx, cancel := context.WithCancel(context.Background())
	w := &shardWatch{begun: time.Now(), stop: cancel, first: make(map[int]success), last: make(map[int]success), errors: make(map[int]string)}
	for _, s := range shards {
		key := inShard("p", shard.ID(s), uint32(of), 1)[0]
		w.all.Go(func() {
			for ctx.Err() == nil {
				w.all.Go(func() { w.send(addr, s, key) })
				time.Sleep(probeEvery)
			}
		})
	}
	return w
}

func (w *shardWatch) send(addr string, s int, key string) {
	begun := time.Now()
	line, err := sendOnce(addr, "me "+key+"\r\n") // a get would miss without an owner too
	at := success{begun, time.Now()}
	if err != nil {
		line = err.Error()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if line != "EN" {
		w.errors[s] = line
		w.slowest = max(w.slowest, at.received.Sub(begun))
		return
	}
	if was, ok := w.first[s]; !ok || at.received.Before(was.received) {
		w.first[s] = at
	}
	if was, ok := w.last[s]; !ok || at.sent.After(was.sent) {
		w.last[s] = at
	}
}

// sendOnce makes a connection for one request and returns the first line of the reply.
func sendOnce(addr, request string) (string, error) {
	nc, err := net.DialTimeout("tcp", addr, probeLimit)
	if err != nil {
		return "", err
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(probeLimit)) // if it fails, the next call fails too
	if _, err := io.WriteString(nc, request); err != nil {
		return "", err
	}
	line, err := bufio.NewReader(nc).ReadString('\n')
	return strings.TrimRight(line, "\r\n"), err
}

// end stops the watch and waits for its last requests.
func (w *shardWatch) end() {
	w.stop()
	w.all.Wait()
}

// awaitAll waits until the node has replied for each of the shards. It returns how long that took since the
// start of the watch. While it waits it calls the functions in meanwhile again and again.
func (w *shardWatch) awaitAll(t *testing.T, shards []int, limit time.Duration, meanwhile ...func()) time.Duration {
	t.Helper()
	check := func() (latest time.Duration, missing string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, s := range shards {
			at, ok := w.first[s]
			if !ok {
				missing += fmt.Sprintf("shard %d: %s\n", s, w.errors[s])
				continue
			}
			latest = max(latest, at.received.Sub(w.begun))
		}
		return latest, missing
	}
	for {
		latest, missing := check()
		if missing == "" {
			return latest
		}
		require.Less(t, time.Since(w.begun), limit, "shards are not served:\n%s", missing)
		for _, f := range meanwhile {
			f()
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// firstLines sends requests in one piece. It returns the first line of each reply and skips values.
func firstLines(t *testing.T, c net.Conn, requests []string) []string {
	if _, err := io.WriteString(c, strings.Join(requests, "")); err != nil {
		t.Error(err)
		return nil
	}
	return readFirstLines(t, c, len(requests))
}

func readFirstLines(t *testing.T, c net.Conn, replies int) (lines []string) {
	r := bufio.NewReader(c)
	for range replies {
		line, err := r.ReadString('\n')
		if err == nil && strings.HasPrefix(line, "VA ") {
			_, err = r.ReadString('\n')
		}
		if err != nil {
			t.Error(err)
			return lines
		}
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}
	return lines
}
