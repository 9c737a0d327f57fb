package local_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/shard"
)

// keptResult is a result in the memory of a client whose node follows a script.
type keptResult struct {
	*deps.Checker
	Memory *local.Memory
	list   atomic.Pointer[[2]string] // the line and the data of the reply to lu
	asked  atomic.Int32
}

const (
	tableMarker                = "sql:public.sale:"
	resultKey                  = "sql:1-sale:x"
	servesShard, servesNoShard = "\x00\x00\x00\x01\x01", "\x00\x00\x00\x01\x00"
)

func (*keptResult) Size() int      { return 1 }
func (*keptResult) Stored() string { return "" }

func (k *keptResult) serve(conn net.Conn) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		words := strings.Fields(lines.Text())
		opaque := words[slices.IndexFunc(words, func(w string) bool { return w[0] == 'O' })]
		reply := [2]string{"N50", "x"}
		switch words[0] {
		case "lm":
			reply = [2]string{"m1", `{"cluster":"c","shards":1,"hash":"` + shard.HashName + `"}`}
		case "lu":
			k.asked.Add(1)
			reply = *k.list.Load()
		}
		switch reply[0] {
		case "hang":
		case "ERROR":
			fmt.Fprint(conn, "ERROR\r\n")
		default:
			fmt.Fprintf(conn, "VA %d %s %s\r\n%s\r\n", len(reply[1]), opaque, reply[0], reply[1])
		}
	}
}

// next lets the lease end, and sets the node's next reply.
func (k *keptResult) next(flags, data string) {
	time.Sleep(shard.ListLease)
	k.list.Store(&[2]string{flags, data})
}

func (k *keptResult) keep(since local.Mark, ttl time.Duration) {
	h := deps.Hit{Key: resultKey}
	h.Flags, h.Data = reserved.JoinParts(parts.List{tableMarker: {}, reserved.AnnouncementKey: parts.DigestOf(0, []byte("x"))}.Bytes(), 0, nil)
	k.Memory.Keep(&h, k, 1, since, time.Now().Add(ttl))
	synctest.Wait()
}

func (k *keptResult) hits() bool {
	return k.Memory.Find(context.Background(), &deps.Source{Kind: k.NewKind("")}, resultKey, time.Now()) != nil
}

// Q29: 1 A client keeps a result. 2 It misses a change, or its list no longer vouches for the result. 3 It still hits.
func TestSchedule_Q29_ResultsInMemory(t *testing.T) {
	hashOf := func(key string) string { return string(binary.BigEndian.AppendUint64(nil, shard.Hash([]byte(key)))) }
	for name, end := range map[string]func(*keptResult){
		"marker":       func(k *keptResult) { k.next("c12 N1", hashOf(tableMarker)) },
		"own key":      func(k *keptResult) { k.next("c12 N1", hashOf(resultKey)) },
		"restart":      func(k *keptResult) { k.next("c90 X N1", servesShard) },
		"gap":          func(k *keptResult) { k.next("c20 N1", "") },
		"older node":   func(k *keptResult) { k.next("ERROR", "") },
		"hung node":    func(k *keptResult) { k.next("hang", "") },
		"announcement": func(*keptResult) { time.Sleep(shard.NearLength) },
		"expiry":       func(k *keptResult) { k.keep(k.Memory.Mark(), 0) },
		"change during the read": func(k *keptResult) {
			mark := k.Memory.Mark()
			k.next("c12 N1", hashOf(tableMarker))
			k.hits()
			k.keep(mark, time.Hour)
		},
		"shard of another node": func(k *keptResult) {
			k.next("c90 X N1", servesNoShard)
			k.hits()
			k.keep(k.Memory.Mark(), time.Hour)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := new(keptResult)
			c, err := client.New(client.Options{Addr: "node:1", MapEvery: -1, Dial: func(context.Context, string) (net.Conn, error) {
				near, far := net.Pipe()
				go k.serve(far)
				return near, nil
			}})
			require.NoError(t, err)
			defer c.Close()
			k.Checker = hook.Of(c).Checker()
			k.Memory = hook.Of(c).Memory()
			k.ReadMarkers(t.Context())
			k.next("c10 X", servesShard)
			k.keep(k.Memory.Mark(), time.Hour)
			require.False(t, k.hits(), "it was read before the first list")
			k.keep(k.Memory.Mark(), time.Hour)
			k.next("c11 N1", hashOf("sql:public.other:"))
			for range 10 {
				require.True(t, k.hits())
			}
			require.EqualValues(t, 2, k.asked.Load())
			k.next("c11", "")
			end(k)
			began := time.Now()
			require.False(t, k.hits(), name)
			require.Less(t, time.Since(began), 100*time.Millisecond, name)
		})
	}
}
