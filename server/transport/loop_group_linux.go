package transport

import "golang.org/x/sys/unix"

// A loop handles what has arrived on a group of connections in three steps: it reads from all of
// them, executes what it read, and writes all replies. If it handled one connection after the
// other, the kernel's code and this program's would evict each other from the processor's
// caches at every turn. And the memory for all keys can be loaded at the same time.
//
// Between its execution and its writing nothing touches a connection: other threads only post,
// and posts are handled between groups. So the replies in the loop's buffer need no lock, and
// are not counted in the budget.

const (
	// groupConns, groupRequests and groupBytes limit a group, because its first reply waits for
	// its last.
	groupConns    = 32
	groupRequests = 128
	groupBytes    = 32 << 10

	// leastOutput is enough room for the replies of another connection.
	leastOutput = 16 << 10
)

// arrival is the result of a read: data, at the beginning of buf, or nil. The first have bytes
// of it had arrived before.
type arrival struct {
	c         *loopConn
	have      int
	data, buf []byte
}

// serve handles events.
func (l *loop) serve(events []unix.EpollEvent) {
	for len(events) > 0 {
		events = events[l.gather(events):]
		l.receive()
		l.execute()
		if len(events) > 0 && l.overload.level > 0 { // a round can take longer than the time between two surveys
			l.yield(l.t.host.Now())
		}
	}
}

// gather lists the connections that sent something, up to a full group, and handles the other
// events. It returns the number of handled events.
//
// Under overload the group is smaller, so that each connection can read as much as possible at once. Otherwise the
// system calls would be most of the cost of a rejection.
func (l *loop) gather(events []unix.EpollEvent) int {
	most := groupConns
	if l.overload.rejects() {
		most = len(l.in) / loopInput
	}
	for i := range events {
		ev := &events[i]
		c := l.connOf(ev)
		switch {
		case c == nil || !c.sends(ev.Events):
			l.event(ev, c)
		case len(l.arrived) == most:
			return i
		default:
			l.arrived = append(l.arrived, arrival{c: c})
		}
	}
	return len(events)
}

// receive reads from the listed connections.
func (l *loop) receive() {
	if len(l.arrived) == 0 {
		return
	}
	// The parts begin at addresses that also differ in the low bits. Otherwise all of them
	// would share a few places of the processor's cache.
	each := min(loopInput, (len(l.in)/len(l.arrived)/64-1|1)*64)
	for i := range l.arrived {
		a := &l.arrived[i]
		a.buf, a.have = a.c.place(l.in[i*each : (i+1)*each])
		if l.overload.rejects() {
			a.buf = a.buf[:min(len(a.buf), a.have+a.c.backlog.nextRead())]
		}
	}
	if l.ring != nil && len(l.arrived) > 1 {
		for i := range l.arrived {
			a := &l.arrived[i]
			l.ring.Receive(a.c.fd, a.buf[a.have:])
		}
		ring := l.do()
		for i := range l.arrived {
			a := &l.arrived[i]
			n, errno := ring.Result(i)
			a.c.received(a, n, errno)
		}
		return
	}
	for i := range l.arrived {
		a := &l.arrived[i]
		n, errno := rawReceive(a.c.fd, a.buf[a.have:])
		a.c.received(a, n, errno)
	}
}

// execute executes what has arrived, and writes the replies.
func (l *loop) execute() {
	l.postpones = len(l.arrived) > 1
	if l.postpones {
		l.prefetch()
	}
	done := 0
	for i := range l.arrived {
		a := &l.arrived[i]
		if a.data != nil && !a.c.closed {
			done += 1 + a.c.feed(a.data, a.buf)
		}
		*a = arrival{}
		if done >= groupRequests || len(l.out) >= groupBytes || cap(l.out)-len(l.out) < leastOutput {
			l.deliver()
			done = 0
		}
	}
	l.arrived = l.arrived[:0]
	l.postpones = false
	l.deliver()
}

// prefetch loads the memory for the first request of each connection.
func (l *loop) prefetch() {
	for i := range l.arrived {
		l.requests = append(l.requests, l.arrived[i].data)
	}
	l.worker.Prefetch(l.requests)
	clear(l.requests)
	l.requests = l.requests[:0]
}
