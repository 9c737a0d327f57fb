package peer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestCall(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, serveWith(echo))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	require.Equal(t, callResult{reply: "re a", sent: true}, ask(t, p, "a"))
	require.Equal(t, callResult{reply: "re ", sent: true}, ask(t, p, ""))
	long := strings.Repeat("x", 1<<20)
	require.Equal(t, callResult{reply: "re " + long, sent: true}, ask(t, p, long))
}

// Replies in reverse order, from several goroutines: each call gets its own, once.
func TestRepliesOutOfOrder(t *testing.T) {
	const n = 1000
	type pending struct {
		text string
		r    Reply
	}
	var requests []pending
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		requests = append(requests, pending{string(q.Payload), r})
		if len(requests) == n {
			for i := n - 1; i >= 0; i-- {
				go requests[i].r.Send([]byte(requests[i].text))
			}
		}
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	var waiters []waiter
	for i := range n {
		w, err := call(p, "n2", fmt.Sprint(i), 10*time.Second)
		require.NoError(t, err)
		waiters = append(waiters, w)
	}
	for i, w := range waiters {
		require.Equal(t, callResult{reply: fmt.Sprint(i), sent: true}, w.get(t))
	}
	for i, q := range requests {
		require.Equal(t, fmt.Sprint(i), q.text, "a lane keeps its order")
	}
}

func TestManyCallersOverTwoLanes(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, serveWith(echo))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	var wg sync.WaitGroup
	var wrong atomic.Int64
	for lane := range 8 {
		wg.Go(func() {
			for i := range 500 {
				text := fmt.Sprintf("%d-%d", lane, i)
				w := make(waiter, 1)
				err := p.Call(Call{Node: "n2", Lane: lane, Kind: KindRequest, Deadline: time.Now().Add(10 * time.Second), Payload: [][]byte{[]byte(text)}, Done: w.done})
				if err != nil || <-w != (callResult{reply: "re " + text, sent: true}) {
					wrong.Add(1)
				}
			}
		})
	}
	wg.Wait()
	require.Zero(t, wrong.Load())
}

func TestErrorReplies(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2"), MaxPayload: 100}, serveWith(func(q Request, r Reply) {
		switch string(q.Payload) {
		case "moved":
			r.Moved()
		case "fail":
			r.Fail("no room")
		case "long":
			r.Send(make([]byte, 101))
		}
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l), MaxPayload: 100})
	o := ask(t, p, "moved")
	require.ErrorIs(t, o.err, ErrMoved)
	require.False(t, o.sent, "nothing was done")
	o = ask(t, p, "fail")
	require.EqualError(t, o.err, "n2: no room")
	require.False(t, o.sent)
	o = ask(t, p, "long")
	require.EqualError(t, o.err, "n2: "+tooLong)
	require.True(t, o.sent, "it was done, and only the reply is lost")

	w := make(waiter, 1)
	require.NoError(t, p.Call(Call{Node: "n2", Kind: kinds, Deadline: time.Now().Add(5 * time.Second), Done: w.done}))
	o = w.get(t)
	require.EqualError(t, o.err, "n2: this node does not know such a request: run the same release on all nodes")
	require.False(t, o.sent)

	_, err := call(p, "n2", strings.Repeat("x", 101), time.Second)
	require.ErrorIs(t, err, ErrTooLong)
}

func TestOneWay(t *testing.T) {
	got := make(chan string, 10)
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		got <- fmt.Sprint(q.Kind, string(q.Payload))
		r.Send([]byte("discarded"))
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	require.NoError(t, p.Call(Call{Node: "n2", Kind: KindRenew, Payload: [][]byte{[]byte(" 1")}}))
	require.NoError(t, p.Call(Call{Node: "n2", Kind: KindRenew, Payload: [][]byte{[]byte(" 2")}}))
	require.Equal(t, fmt.Sprint(KindRenew, " 1"), <-got)
	require.Equal(t, fmt.Sprint(KindRenew, " 2"), <-got)
}

// The result of sent requests is unknown.
func TestLostConnectionAfterSending(t *testing.T) {
	arrived := make(chan struct{})
	cut := make(chan struct{})
	addr := fakeListener(t, func(nc net.Conn) {
		_, _ = io.ReadFull(nc, make([]byte, 3*(frameHead+deadlineLen+1)))
		close(arrived)
		<-cut
	})
	p := pool(t, quick(Config{Hello: hello("n1"), Address: addr}))
	var ws []waiter
	for range 3 {
		w, err := call(p, "n2", "a", 5*time.Second)
		require.NoError(t, err)
		ws = append(ws, w)
	}
	<-arrived
	close(cut)
	for _, w := range ws {
		o := w.get(t)
		require.ErrorContains(t, o.err, "connection to n2 lost")
		require.True(t, o.sent)
	}
}

// A listener that does not read fills the connection. Calls behind that fail with sent=false,
// at their deadline or when the connection is lost.
func TestLostConnectionBeforeSending(t *testing.T) {
	first, second := net.Pipe() // has no buffer
	cfg := quick(Config{Hello: hello("n1")})
	cfg.times.write, cfg.times.silence, cfg.times.handshake = 5*time.Second, 5*time.Second, 5*time.Second
	cfg.times.ping = time.Hour // none between the frames of the test
	cfg.Address = func(string) (string, bool) { return "pipe", true }
	cfg.Dial = pipeDial(first)
	p := pool(t, cfg)
	theirs := quick(Config{Hello: hello("n2")}).withDefaults()
	go func() {
		_, _ = io.ReadFull(second, make([]byte, 1))
		_, _ = acceptHandshake(second, &theirs, peerFrames, noClock, noOrder)
	}()
	stuck, err := call(p, "n2", strings.Repeat("x", 1000), 5*time.Second)
	require.NoError(t, err)
	c := p.lane("n2", 0)
	writesAll := func() bool { // the former write may still be under way when its bytes have been read
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.mu.out.writing > 0 && len(c.mu.out.buf) == 0
	}
	require.Eventually(t, writesAll, time.Minute, time.Millisecond)

	short, err := call(p, "n2", "short", 20*time.Millisecond)
	require.NoError(t, err)
	behind, err := call(p, "n2", "behind", 5*time.Second)
	require.NoError(t, err)
	o := short.get(t)
	require.ErrorIs(t, o.err, ErrDeadline)
	require.False(t, o.sent)

	// The frame of the cancelled call is skipped.
	in := frames{src: second, max: 1 << 20}
	var kindsSeen []Kind
	for range 3 {
		f, err := in.next()
		require.NoError(t, err)
		kindsSeen = append(kindsSeen, f.kind)
	}
	require.Equal(t, []Kind{KindRequest, cancelled, KindRequest}, kindsSeen)

	next, err := call(p, "n2", strings.Repeat("y", 1000), 5*time.Second)
	require.NoError(t, err)
	require.Eventually(t, writesAll, time.Minute, time.Millisecond)
	last, err := call(p, "n2", "last", 5*time.Second)
	require.NoError(t, err)
	_ = second.Close()
	require.True(t, stuck.get(t).sent)
	require.True(t, behind.get(t).sent)
	require.True(t, next.get(t).sent, "maybe sent")
	require.False(t, last.get(t).sent, "not sent")
}

func TestNoDataFromTheListener(t *testing.T) {
	hold := make(chan struct{})
	addr := fakeListener(t, func(net.Conn) { <-hold })
	t.Cleanup(func() { close(hold) })
	waitFor := func(silence, deadline time.Duration) callResult {
		cfg := quick(Config{Hello: hello("n1"), Address: addr})
		cfg.times.handshake, cfg.times.silence = 5*time.Second, silence
		w, err := call(pool(t, cfg), "n2", "a", deadline)
		require.NoError(t, err)
		return w.get(t)
	}
	var o callResult
	for deadline := 50 * time.Millisecond; !o.sent; deadline *= 2 { // a busy machine may not send it in time
		require.Less(t, deadline, 10*time.Second)
		o = waitFor(time.Hour, deadline)
		require.ErrorIs(t, o.err, ErrDeadline)
	}
	o = waitFor(300*time.Millisecond, time.Hour)
	require.ErrorIs(t, o.err, errSilent)
	require.True(t, o.sent)
}

// The listener replies to pings, so a long wait for a reply does not close the connection.
func TestSlowReplyKeepsTheConnection(t *testing.T) {
	t.Parallel()
	const silence = 1500 * time.Millisecond // longer than a busy machine pauses the listener
	l := serve(t, quick(Config{Hello: hello("n2")}), serveWith(func(q Request, r Reply) {
		go func() {
			time.Sleep(2 * silence)
			r.Send([]byte("at last"))
		}()
	}))
	cfg := quick(Config{Hello: hello("n1"), Address: at(l)})
	cfg.times.silence = silence
	w, err := call(pool(t, cfg), "n2", "a", time.Minute)
	require.NoError(t, err)
	require.Equal(t, callResult{reply: "at last", sent: true}, w.get(t))
}

// A dead connection is replaced even if no call waits for a reply.
func TestOneWayNoticesADeadConnection(t *testing.T) {
	var conns atomic.Int64
	hold := make(chan struct{})
	addr := fakeListener(t, func(net.Conn) {
		conns.Add(1)
		<-hold
	})
	t.Cleanup(func() { close(hold) })
	p := pool(t, quick(Config{Hello: hello("n1"), Address: addr}))
	require.Eventually(t, func() bool {
		_ = p.Call(Call{Node: "n2", Kind: KindRenew})
		return conns.Load() >= 2
	}, time.Minute, 20*time.Millisecond)
}

func TestHalfClosed(t *testing.T) {
	addr := fakeListener(t, func(nc net.Conn) {
		_ = nc.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, nc)
	})
	p := pool(t, quick(Config{Hello: hello("n1"), Address: addr}))
	w, err := call(p, "n2", "a", 5*time.Second)
	require.NoError(t, err)
	require.ErrorContains(t, w.get(t).err, "connection to n2 lost")
}

func TestInvalidRepliesCloseTheConnection(t *testing.T) {
	for name, b := range map[string][]byte{
		"too long":       {0xff, 0xff, 0xff, 0xff},
		"too short":      {0, 0, 0, 1},
		"a request":      appendFrame(nil, KindRequest, 1<<16, 0, 0),
		"the wrong kind": appendFrame(nil, KindImport|replyBit, 1<<16, 0, 0),
	} {
		t.Run(name, func(t *testing.T) {
			addr := fakeListener(t, func(nc net.Conn) {
				_, _ = io.ReadFull(nc, make([]byte, frameHead+deadlineLen+1))
				_, _ = nc.Write(b)
				_, _ = io.Copy(io.Discard, nc)
			})
			p := pool(t, quick(Config{Hello: hello("n1"), Address: addr}))
			w, err := call(p, "n2", "a", 5*time.Second)
			require.NoError(t, err)
			o := w.get(t)
			require.ErrorIs(t, o.err, errFrame)
			require.True(t, o.sent)
		})
	}
}

func TestLateReplyIsIgnored(t *testing.T) {
	late := make(chan Reply, 1)
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		if string(q.Payload) == "late" {
			late <- r
			return
		}
		echo(q, r)
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	w, err := call(p, "n2", "late", time.Second)
	require.NoError(t, err)
	o := w.get(t)
	require.ErrorIs(t, o.err, ErrDeadline)
	require.True(t, o.sent)
	(<-late).Send([]byte("too late"))
	for range 10 {
		require.Equal(t, "re next", ask(t, p, "next").reply, "the slot's next call gets its own reply")
	}
	require.Empty(t, w)
}

func TestCallLimits(t *testing.T) {
	hold := make(chan struct{})
	addr := fakeListener(t, func(net.Conn) { <-hold })
	t.Cleanup(func() { close(hold) })
	p := pool(t, Config{Hello: hello("n1"), Address: addr, MaxCalls: 3, Lanes: 1})
	for range 3 {
		_, err := call(p, "n2", "a", 5*time.Second)
		require.NoError(t, err)
	}
	_, err := call(p, "n2", "a", 5*time.Second)
	require.ErrorIs(t, err, ErrBusy)
	require.EqualError(t, err, "too many requests wait for this node: 3 calls wait for n2")

	// Nothing is written before there is a connection.
	dialling := make(chan struct{})
	p = pool(t, Config{Hello: hello("n1"), Lanes: 1, MaxWaiting: 110, Address: func(string) (string, bool) {
		<-dialling
		return "", false
	}})
	w, err := call(p, "n2", strings.Repeat("x", 80), 5*time.Second)
	require.NoError(t, err)
	_, err = call(p, "n2", strings.Repeat("x", 80), 5*time.Second)
	require.ErrorIs(t, err, ErrBusy)
	close(dialling)
	o := w.get(t)
	require.ErrorContains(t, o.err, "the address of n2 is unknown")
	require.False(t, o.sent)
}

func TestReconnectAndBackoff(t *testing.T) {
	ln := listenTCP(t)
	addr := ln.Addr().String()
	_ = ln.Close()
	var now atomic.Value
	now.Store(addr)
	cfg := quick(Config{Hello: hello("n1"), Lanes: 1, Address: func(string) (string, bool) { return now.Load().(string), true }})
	cfg.times.backoff, cfg.times.backoffTo = time.Hour, time.Hour
	p := pool(t, cfg)
	o := ask(t, p, "a")
	require.ErrorContains(t, o.err, "reach n2 at "+addr)
	require.ErrorIs(t, o.err, ErrUnreachable, "a call that waited for the connection")
	require.False(t, o.sent)
	_, err := call(p, "n2", "a", time.Second)
	require.ErrorIs(t, err, ErrUnreachable, "the next call fails at once")
	require.ErrorContains(t, err, addr)

	cfg.times.backoff, cfg.times.backoffTo = 100*time.Millisecond, 100*time.Millisecond
	p = pool(t, cfg)
	require.ErrorIs(t, ask(t, p, "a").err, ErrUnreachable) // a pause begins
	answers := func() bool {
		w, err := call(p, "n2", "a", time.Second)
		return err == nil && w.get(t).reply == "re a"
	}
	for range 2 { // the node restarts at another address
		l := Listen(listenTCP(t), quick(Config{Hello: hello("n2")}))
		now.Store(l.Addr().String())
		ended := make(chan error, 1)
		go func() { ended <- l.Serve(serveWith(echo)) }()
		require.Eventually(t, answers, time.Minute, 10*time.Millisecond)
		require.NoError(t, l.Close())
		require.NoError(t, <-ended)
		require.Eventually(t, func() bool { return !answers() }, time.Minute, 10*time.Millisecond)
	}
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	gone := make(chan struct{})
	l := serve(t, quick(Config{Hello: hello("n2")}), func(Hello) Conversation { return &script{echo, gone} })
	cfg := quick(Config{Hello: hello("n1"), Address: at(l)})
	cfg.times.idle = 100 * time.Millisecond
	p := pool(t, cfg)
	require.Equal(t, "re a", ask(t, p, "a").reply)
	select {
	case <-gone:
	case <-time.After(5 * time.Second):
		require.Fail(t, "the connection is still open")
	}
}

func TestCloseFailsCalls(t *testing.T) {
	hold := make(chan struct{})
	addr := fakeListener(t, func(net.Conn) { <-hold })
	t.Cleanup(func() { close(hold) })
	p := NewPool(Config{CheckName: shard.CheckName, Hello: hello("n1"), Address: addr})
	w, err := call(p, "n2", "a", 5*time.Second)
	require.NoError(t, err)
	p.Close()
	require.ErrorIs(t, w.get(t).err, ErrClosed)
	p.Close()
	_, err = call(p, "n2", "a", 5*time.Second)
	require.ErrorIs(t, err, ErrClosed)
}

// Done repeats a failed call.
func TestDoneMayCall(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, serveWith(echo))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	w := make(waiter, 1)
	n := 0
	var retry Done
	send := func() error {
		return p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: time.Now().Add(5 * time.Second), Done: retry})
	}
	retry = func(reply []byte, sent bool, err error) {
		if n++; n == 100 {
			w.done(reply, sent, errors.Join(err))
			return
		}
		if err := send(); err != nil {
			w.done(nil, false, err)
		}
	}
	require.NoError(t, send())
	require.Equal(t, callResult{reply: "re ", sent: true}, w.get(t))
}

func TestCallDoesNotAllocate(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, func(Hello) Conversation { return answering{bytes.Repeat([]byte("v"), 100)} })
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	answered := make(chan struct{}, 1)
	done := func([]byte, bool, error) { answered <- struct{}{} }
	parts := [][]byte{[]byte("request")}
	deadline := time.Now().Add(time.Hour)
	one := func() {
		_ = p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: deadline, Payload: parts, Done: done})
		<-answered
	}
	for range 100 {
		one()
	}
	require.Less(t, testing.AllocsPerRun(1000, one), 1.0, "caller and listener together")
}
