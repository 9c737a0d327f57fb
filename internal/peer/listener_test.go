package peer

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// The dialer's error and the listener's log have the same text.
func TestBothSidesGetTheRefusal(t *testing.T) {
	for name, c := range refusalCases {
		t.Run(name, func(t *testing.T) {
			log := &logBuffer{}
			l := serve(t, Config{Hello: func() Hello { return c.n2 }, Known: knows, Removed: removed, Log: log.logger()}, serveWith(echo))
			cfg := Config{CheckName: shard.CheckName, Hello: func() Hello { return c.n1 }, Known: knows, Removed: removed}.withDefaults()
			accepting := make(chan struct{})
			go func() {
				defer close(accepting)
				if nc, err := l.Raft().Accept(); err == nil {
					_ = nc.Close()
				}
			}()
			nc, _, err := cfg.connect(t.Context(), l.Addr().String(), c.stream, "", connID{})
			if c.reason == accepted {
				require.NoError(t, err)
				_ = nc.Close()
			} else {
				var no *Refusal
				require.ErrorAs(t, err, &no)
				require.Equal(t, c.reason, no.Reason)
				require.Contains(t, no.Text, c.text)
				require.Eventually(t, func() bool { return strings.Contains(log.String(), c.text) }, time.Minute, time.Millisecond)
			}
			require.NoError(t, l.Close())
			<-accepting
		})
	}
}

func TestAnotherVersion(t *testing.T) {
	log := &logBuffer{}
	l := serve(t, Config{Hello: hello("n2"), Log: log.logger()}, serveWith(echo))
	nc, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	_, err = nc.Write([]byte("P" + magic + "\x00\x09\x00\x05later"))
	require.NoError(t, err)
	theirs, v, err := readHello(nc, shard.CheckName)
	require.NoError(t, err)
	require.Equal(t, uint16(version), v)
	require.Equal(t, "n2", theirs.Node)
	no, err := readVerdict(nc)
	require.NoError(t, err)
	require.Equal(t, OtherVersion, no.Reason)
	want := "n2 speaks version 1 of the protocol between nodes and " + nc.LocalAddr().String() + " version 9: run the same release on both"
	require.Equal(t, want, no.Text)
	_, err = nc.Write(appendVerdict(nil, nil))
	require.NoError(t, err)
	_, err = nc.Read(make([]byte, 1))
	require.Equal(t, io.EOF, err)
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "version 9") }, time.Minute, time.Millisecond)
}

func TestClientAtTheClusterPort(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, serveWith(echo))
	for _, first := range []string{"get a\r\n", "POST / HTTP/1.1\r\n", "Rubbish and more", "\x16\x03\x01\x02\x00"} {
		nc, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		_, err = io.WriteString(nc, first)
		require.NoError(t, err)
		b, err := io.ReadAll(nc)
		require.NoError(t, err)
		require.Equal(t, wrongPort, string(b))
		_ = nc.Close()
	}

	// The reverse: a node dials a client port instead of a cluster port.
	ln := listenTCP(t)
	defer func() { _ = ln.Close() }()
	go func() {
		if nc, err := ln.Accept(); err == nil {
			_, _ = io.WriteString(nc, "ERROR\r\nERROR\r\n")
			_, _ = io.Copy(io.Discard, nc)
			_ = nc.Close()
		}
	}()
	_, err := DialRaft(t.Context(), Config{CheckName: shard.CheckName, Hello: hello("n1")}, ln.Addr().String(), "n2")
	require.EqualError(t, err, ln.Addr().String()+" is not the cluster port of a node: give the address of its --cluster")
}

func TestRaftStreams(t *testing.T) {
	l := serve(t, quick(Config{Hello: hello("n2")}), serveWith(echo))
	go func() {
		nc, err := l.Raft().Accept()
		if err == nil {
			_, _ = io.Copy(nc, nc)
			_ = nc.Close()
		}
	}()
	nc, err := DialRaft(t.Context(), Config{CheckName: shard.CheckName, Hello: hello("n1")}, l.Addr().String(), "n2")
	require.NoError(t, err)
	defer func() { _ = nc.Close() }()
	time.Sleep(400 * time.Millisecond) // longer than the handshake may last
	for _, text := range []string{"hello", "raft"} {
		_, err = io.WriteString(nc, text)
		require.NoError(t, err)
		b := make([]byte, len(text))
		_, err = io.ReadFull(nc, b)
		require.NoError(t, err)
		require.Equal(t, text, string(b))
	}

	// A stream that raft does not accept is closed, also after raft has closed its listener.
	for range 2 {
		unwanted, err := DialRaft(t.Context(), Config{CheckName: shard.CheckName, Hello: hello("n1")}, l.Addr().String(), "n2")
		require.NoError(t, err)
		_, err = unwanted.Read(make([]byte, 1))
		require.Equal(t, io.EOF, err)
		_ = unwanted.Close()
		require.NoError(t, l.Raft().Close())
	}
	_, err = l.Raft().Accept()
	require.ErrorIs(t, err, net.ErrClosed)
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	require.Equal(t, "re a", ask(t, p, "a").reply, "calls work without raft")
}

func TestExchange(t *testing.T) {
	l := serve(t, Config{Hello: hello("n2")}, func(from Hello) Conversation {
		return &script{serve: func(q Request, r Reply) {
			switch string(q.Payload) {
			case "who":
				r.Send([]byte(from.Node))
			case "no":
				r.Fail("no leader")
			case "moved":
				r.Moved()
			}
		}}
	})
	joining := Config{CheckName: shard.CheckName, Hello: func() Hello { return Hello{Node: "n7", Birth: "b"} }}
	addr := l.Addr().String()
	reply, from, err := Exchange(t.Context(), joining, addr, KindJoin, []byte("who"))
	require.NoError(t, err)
	require.Equal(t, "n7", string(reply))
	from.clock = 0
	require.Equal(t, member("n2"), from)

	_, _, err = Exchange(t.Context(), joining, addr, KindJoin, []byte("no"))
	require.EqualError(t, err, "ask n2 at "+addr+": no leader")
	_, _, err = Exchange(t.Context(), joining, addr, KindJoin, []byte("moved"))
	require.ErrorIs(t, err, ErrMoved)
	_, _, err = Exchange(t.Context(), joining, addr, KindRequest, []byte("who"))
	require.ErrorContains(t, err, "n7 has not joined the cluster yet")

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, _, err = Exchange(ctx, joining, addr, KindJoin, []byte("silence"))
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// A handshake or a frame that stops in the middle.
func TestIncompleteInputClosesTheConnection(t *testing.T) {
	l := serve(t, quick(Config{Hello: hello("n2")}), serveWith(echo))
	for _, begin := range []string{"", "P", "R" + magic} {
		nc, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		_, _ = io.WriteString(nc, begin)
		_ = nc.SetDeadline(time.Now().Add(5 * time.Second))
		_, err = nc.Read(make([]byte, 1))
		require.Equal(t, io.EOF, err, begin)
		_ = nc.Close()
	}
	nc := rawClient(t, l, member("n1"))
	_, err := nc.Write(appendFrame(nil, KindRequest, 1, 0, 100, make([]byte, 99)))
	require.NoError(t, err)
	_ = nc.SetDeadline(time.Now().Add(5 * time.Second))
	_, err = nc.Read(make([]byte, 1))
	require.Equal(t, io.EOF, err)
}

func TestInvalidFramesCloseTheConnection(t *testing.T) {
	for name, b := range map[string][]byte{
		"too long":   {0xff, 0xff, 0xff, 0xff},
		"too short":  {0, 0, 0, 8},
		"a reply":    appendFrame(nil, KindRequest|replyBit, 1, 0, 0),
		"half frame": appendFrame(nil, KindRequest, 1, 0, 10, make([]byte, 5)),
	} {
		t.Run(name, func(t *testing.T) {
			gone := make(chan struct{})
			l := serve(t, quick(Config{Hello: hello("n2")}), func(Hello) Conversation { return &script{echo, gone} })
			nc := rawClient(t, l, member("n1"))
			_, err := nc.Write(b)
			require.NoError(t, err)
			_ = nc.(*net.TCPConn).CloseWrite()
			<-gone
			_ = nc.SetDeadline(time.Now().Add(5 * time.Second))
			_, err = io.ReadAll(nc)
			require.NoError(t, err)
		})
	}
}

// A node that reads no replies gets a limited number of them; then its connection closes.
func TestUnreadRepliesAreLimited(t *testing.T) {
	value := make([]byte, 1<<20)
	gone := make(chan struct{})
	served := 0
	l := serve(t, quick(Config{Hello: hello("n2")}), func(Hello) Conversation {
		return &script{func(_ Request, r Reply) { served++; r.Send(value) }, gone}
	})
	nc := rawClient(t, l, member("n1"))
	var b []byte
	for i := range 1000 {
		b = appendFrame(b, KindRequest, uint64(i+1), 0, 0)
	}
	_, err := nc.Write(b)
	require.NoError(t, err)
	<-gone
	require.Less(t, served, 100)
}

func TestCloseWithRequestsOutstanding(t *testing.T) {
	kept := make(chan Reply, 1)
	gone := make(chan struct{})
	l := Listen(listenTCP(t), Config{CheckName: shard.CheckName, Hello: hello("n2")})
	ended := make(chan error, 1)
	go func() {
		ended <- l.Serve(func(Hello) Conversation { return &script{func(_ Request, r Reply) { kept <- r }, gone} })
	}()
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	w, err := call(p, "n2", "a", 5*time.Second)
	require.NoError(t, err)
	r := <-kept
	require.NoError(t, l.Close())
	require.NoError(t, <-ended)
	<-gone
	r.Send([]byte("too late"))
	o := w.get(t)
	require.Error(t, o.err)
	require.True(t, o.sent)
	require.NoError(t, l.Close())
	require.NoError(t, l.Serve(serveWith(echo)), "Serve after Close returns")
}

// exhausted is a listener without free descriptors, which is closed after some attempts.
type exhausted struct {
	net.Listener
	attempts int
}

func (e *exhausted) Accept() (net.Conn, error) {
	if e.attempts--; e.attempts < 0 {
		return nil, net.ErrClosed
	}
	return nil, syscall.EMFILE
}

func TestAcceptErrorsAreLoggedOnce(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	said := &logBuffer{}
	l := Listen(&exhausted{ln, 4}, Config{CheckName: shard.CheckName, Hello: hello("n2"), Log: said.logger()})
	require.ErrorIs(t, l.Serve(nil), net.ErrClosed)
	require.NoError(t, l.Close())
	require.Equal(t, 1, strings.Count(said.String(), "cannot accept a connection on the cluster port"), said.String())
}

type connFrom struct {
	net.Conn
	addr net.Addr
}

func (c connFrom) RemoteAddr() net.Addr { return c.addr }

// A node retries every second, from another port each time.
func TestAFailingHandshakeIsLoggedOnce(t *testing.T) {
	log := &logBuffer{}
	l := serve(t, Config{Hello: hello("n2"), Log: log.logger()}, serveWith(echo))
	for port := range 3 {
		at := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 50000 + port}
		l.refused(connFrom{addr: at}, &net.OpError{Op: "read", Net: "tcp", Source: l.Addr(), Addr: at, Err: syscall.ECONNRESET})
	}
	require.Equal(t, 1, strings.Count(log.String(), "rejected a connection from another node"), log.String())
}

func TestMaxConns(t *testing.T) {
	log := &logBuffer{}
	l := serve(t, Config{Hello: hello("n2"), MaxConns: 1, Log: log.logger()}, serveWith(echo))
	first := rawClient(t, l, member("n1"))
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n3")}.withDefaults()
	_, _, err := cfg.connect(t.Context(), l.Addr().String(), peerFrames, "", connID{})
	require.Error(t, err)
	require.Contains(t, log.String(), errTooManyConns.Error())
	_ = first.Close()
	require.Eventually(t, func() bool {
		nc, _, err := cfg.connect(t.Context(), l.Addr().String(), peerFrames, "", connID{})
		if err == nil {
			_ = nc.Close()
		}
		return err == nil
	}, time.Minute, 10*time.Millisecond)
}

// Connections that say nothing neither keep out a node, nor end its connection.
func TestStrangersLeaveRoomForNodes(t *testing.T) {
	log, slow := &logBuffer{}, times{dial: time.Minute, handshake: time.Minute}
	l := serve(t, Config{Hello: hello("n2"), MaxConns: maxStrangers + 10, Log: log.logger(), times: slow}, serveWith(echo))
	connected := pool(t, Config{Hello: hello("n1"), Address: at(l), times: slow})
	require.NoError(t, ask(t, connected, "a").err)
	before := connected.lane("n2", 0)
	var strangers []net.Conn
	for range maxStrangers + 20 {
		nc, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		defer nc.Close()
		strangers = append(strangers, nc)
	}
	require.NoError(t, ask(t, pool(t, Config{Hello: hello("n3"), Address: at(l), times: slow}), "b").err)
	require.NoError(t, ask(t, connected, "c").err)
	require.Same(t, before, connected.lane("n2", 0))
	_, err := strangers[0].Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.Contains(t, log.String(), errTooManyStrangers.Error())
}

// The address belongs to another node now.
func TestAnotherNodeAtTheAddress(t *testing.T) {
	l := serve(t, Config{Hello: hello("n5")}, serveWith(echo))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l)})
	o := ask(t, p, "a")
	var no *Refusal
	require.ErrorAs(t, o.err, &no)
	require.Equal(t, OtherNode, no.Reason)
	require.False(t, o.sent)
}

// A copy of its directory is logged: TestBothSidesGetTheRefusal.
func TestAMemberThatReachesItselfLogsNothing(t *testing.T) {
	log := &logBuffer{}
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1"), Log: log.logger()}
	l := serve(t, cfg, serveWith(echo))
	_, _, err := Exchange(t.Context(), cfg, l.Addr().String(), KindFind, nil)
	require.ErrorContains(t, err, "reached itself")
	require.Eventually(t, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.mu.conns) == 0
	}, time.Minute, time.Millisecond)
	require.Empty(t, log.String())
}
