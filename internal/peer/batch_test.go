package peer

import (
	"bytes"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// The calls of a batch wait for its Flush and keep their order.
func TestBatch(t *testing.T) {
	var order []string
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		order = append(order, string(q.Payload))
		echo(q, r)
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l), Lanes: 1})
	var b Batch
	// The goroutine that wrote an earlier request may still run, and then it sends these too.
	waited := false
	for tries := 0; !waited && tries < 20; tries++ {
		order = nil
		require.Equal(t, "re well", ask(t, p, "well").reply)
		time.Sleep(time.Duration(tries) * time.Millisecond)
		var all []waiter
		for i := range 3 {
			w := make(waiter, 1)
			require.NoError(t, p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: time.Now().Add(time.Minute), Payload: [][]byte{fmt.Append(nil, i)}, Done: w.done, Batch: &b}))
			all = append(all, w)
		}
		require.Len(t, b.conns, 1)
		time.Sleep(20 * time.Millisecond)
		waited = len(all[0]) == 0
		b.Flush()
		require.Empty(t, b.conns)
		for i, w := range all {
			require.Equal(t, fmt.Sprint("re ", i), w.get(t).reply)
		}
		require.Equal(t, []string{"well", "0", "1", "2"}, order)
	}
	require.True(t, waited)
	b.Flush() // nothing
}

// The flusher sends the data that the connection does not accept at once, in both directions.
// Nothing is lost, duplicated or reordered.
func TestLargeBatch(t *testing.T) {
	next := 0
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		if want := fmt.Append(nil, next); !bytes.HasPrefix(q.Payload, append(want, ' ')) {
			r.Fail("out of order")
			return
		}
		next++
		echo(q, r)
	}))
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1"), Address: at(l), Lanes: 1, MaxWaiting: 1 << 30}
	p := pool(t, cfg)
	fill := bytes.Repeat([]byte(" x"), 20_000)
	var b Batch
	var all []waiter
	for i := range 1000 {
		w := make(waiter, 1)
		with := &b
		if i%7 == 3 {
			with = nil
		}
		require.NoError(t, p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: time.Now().Add(20 * time.Second), Payload: [][]byte{fmt.Append(nil, i), fill}, Done: w.done, Batch: with}))
		if i%50 == 0 {
			b.Flush()
		}
		all = append(all, w)
	}
	b.Flush()
	for i, w := range all {
		o := w.get(t)
		require.NoError(t, o.err, i)
		require.Equal(t, fmt.Sprint("re ", i)+string(fill), o.reply)
	}
	c := p.lane("n2", 0)
	require.Eventually(t, func() bool { // the last write may not have returned yet
		c.mu.Lock()
		defer c.mu.Unlock()
		return !c.mu.out.busy && c.mu.out.waiting() == 0
	}, time.Minute, time.Millisecond)
}

// A connection without a file descriptor has only its flusher.
func TestBatchOverAPipe(t *testing.T) {
	first, second := net.Pipe()
	cfg := quick(Config{Hello: hello("n1"), Lanes: 1})
	cfg.Address = func(string) (string, bool) { return "pipe", true }
	cfg.Dial = pipeDial(first)
	p := pool(t, cfg)
	theirs := quick(Config{Hello: hello("n2")}).withDefaults()
	var b Batch
	w := make(waiter, 1)
	require.NoError(t, p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: time.Now().Add(5 * time.Second), Payload: [][]byte{[]byte("a")}, Done: w.done, Batch: &b}))
	b.Flush()
	_, err := second.Read(make([]byte, 1))
	require.NoError(t, err)
	_, err = acceptHandshake(second, &theirs, peerFrames, noClock, noOrder)
	require.NoError(t, err)
	in := frames{src: second, max: 1 << 20}
	f, err := in.next()
	require.NoError(t, err)
	require.Equal(t, "a", string(f.payload))
	_ = second.Close()
	require.True(t, w.get(t).sent)
}
