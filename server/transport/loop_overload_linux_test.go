package transport

import (
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const shedLine = "SERVER_ERROR overloaded"

// backlogged returns a loop with so many connections whose requests wait.
func backlogged(t *testing.T, n int, requests string) (*loop, []*loopConn, []*client) {
	transport, addr := StartAdmitting(t, Admission{OverloadDelay: time.Minute}, 0, false)
	l, conns, peers := manualConns(t, &realServer{transport, addr}, false, n)
	for _, p := range peers {
		p.send(requests)
	}
	return l, conns, peers
}

// surveyed surveys so often, at a time after which all connections had a turn.
func surveyed(l *loop, times int) {
	for range times {
		l.survey(0)
	}
}

func TestOverloadRejectsOnlyOverdueReads(t *testing.T) {
	reads := []string{"get k", "get l", "get m n", "gets k l", "lg k v", "lg l", "lease-get k", "mg k v q", "mg k v O1"}
	others := []string{
		"mg k T-1", "set k 0 0 1\nv", "ms k 1\nv", "delete k", "md k", "ld k", "lt tag", "touch k -1", "gat -1 k", "incr k 1",
		"lc k L1", "la k L1", "ls k 1 L1\nv", "flush_all",
	}
	l, conns, peers := backlogged(t, overloadConns, strings.Join(append(reads, others...), "\n")+"\nget last\n")
	surveyed(l, 2*overloadSurveys)
	p := peers[0]
	p.send("get fresh\n")
	l.serve(sent(conns[0]))
	for range len(reads) - 2 {
		p.expect(shedLine)
	}
	p.expect("EN O1") // an error would break a batch of mg
	for _, request := range others {
		require.NotContains(t, p.line(), "ERROR", request)
	}
	p.expect(shedLine, "END")
	p.send("get later\n")
	l.serve(sent(conns[0]))
	p.expect("END")
	require.EqualValues(t, len(reads)+1, l.t.Counters.Shed.Load())
}

func TestOverloadKeepsTheQueueShort(t *testing.T) {
	for surveys, want := range map[int]string{1: "END", 2: shedLine} {
		l, conns, peers := backlogged(t, overloadConns, "get old\n")
		surveyed(l, 2*overloadSurveys)
		peers[0].send("get younger\n")
		surveyed(l, surveys)
		l.serve(sent(conns[0]))
		peers[0].expect(shedLine, want)
	}
}

func TestOverloadEnds(t *testing.T) {
	l, conns, peers := backlogged(t, overloadConns, "get k\n")
	surveyed(l, 3*overloadSurveys)
	l.serve(sent(conns...))
	peers[0].expect(shedLine)
	surveyed(l, overloadSurveys)
	require.True(t, l.overload.rejects())
	peers[0].send("get k\n")
	surveyed(l, markAges)
	l.serve(sent(conns[0]))
	peers[0].expect("END")
}

// occupyThread takes the caller's thread for the rest of the test, unless the caller is locked to that thread.
func occupyThread(t *testing.T) {
	occupied := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		close(occupied)
		<-t.Context().Done()
	}()
	<-occupied
}

// On a machine without an idle core, Go moves a goroutine to another thread at almost every yield.
func TestOverloadIsFoundWhileOtherGoroutinesTakeTheThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	l, _, _ := backlogged(t, overloadConns, "get k\n")
	l.t.OverloadDelay = markAges * time.Nanosecond // any CPU time is enough for a survey
	for range 2 * overloadSurveys {
		l.checkOverload(0, 0)
		occupyThread(t)
	}
	require.True(t, l.overload.rejects())

	l.overload.slept = true
	l.checkOverload(0, 0)
	require.False(t, l.overload.locked, "a locked thread makes each sleep cost more")
}

func TestARunningLoopRejectsAFlood(t *testing.T) {
	transport, addr := StartAdmitting(t, Admission{OverloadDelay: 4 * time.Millisecond}, 1, false)
	request := "get" + strings.Repeat(" k", 100) + "\r\n"
	if underRace {
		// Rejections begin after about 25 full reads of each connection. With the race detector, that many
		// keys would take half a minute of CPU time, so a value fills most of each read.
		request += "set padding 0 0 4000\r\n" + strings.Repeat("v", 4000) + "\r\n"
	}
	requests := []byte(strings.Repeat(request, 1000))
	var clients sync.WaitGroup
	defer clients.Wait()
	for range 2 * overloadConns {
		nc, err := net.Dial("tcp", addr.String())
		require.NoError(t, err)
		defer nc.Close()
		clients.Go(func() { _, _ = io.Copy(io.Discard, nc) })
		clients.Go(func() {
			for {
				if _, err := nc.Write(requests); err != nil {
					return
				}
			}
		})
	}
	require.Eventually(t, func() bool { return transport.Counters.Shed.Load() > 0 }, time.Minute, 10*time.Millisecond)
}

func TestWhatIsNoOverload(t *testing.T) {
	for name, c := range map[string]struct {
		conns int
		pass  func(*loop)
	}{
		"a few deep pipelines": {overloadConns - 1, func(l *loop) { surveyed(l, 100) }},
		"bursts": {overloadConns, func(l *loop) {
			for range 5 {
				surveyed(l, overloadSurveys-1)
				l.overload.slept = true
				l.checkOverload(0, int64(time.Hour))
			}
		}},
		"time without the processor": {overloadConns, func(l *loop) {
			defer l.overload.unlockThread()
			for range 100 {
				l.checkOverload(0, int64(time.Hour))
			}
		}},
		"connections that wait for their turn": {overloadConns, func(l *loop) {
			for range 100 {
				l.survey(l.t.host.Now())
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l, conns, peers := backlogged(t, c.conns, "get k\n")
			c.pass(l)
			l.serve(sent(conns...))
			peers[0].expect("END")
		})
	}
}
