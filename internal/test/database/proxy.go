package database

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// Cut is the moment at which a connection is cut.
type Cut int

const (
	CutNever   Cut = iota
	CutRequest     // before COMMIT reaches the database
	CutAnswer      // after the database has answered it
	CutLate        // before COMMIT reaches the database, which receives it much later
)

// lateness is the time between the cut of the client's connection and the arrival of the COMMIT.
const lateness = 1500 * time.Millisecond

// Proxy forwards the connections of a program to its database. It cuts the connection of the next COMMIT, so that the
// program does not learn the outcome. COMMIT is at the end of a packet, in PostgreSQL's protocol with a zero after it.
type Proxy struct {
	ln net.Listener
	wg sync.WaitGroup

	mu     sync.Mutex
	target string
	at     Cut
	cut    bool
	conns  map[net.Conn]bool
}

// NewProxy starts a proxy on loopback for target. Close ends it.
func NewProxy(target string) (*Proxy, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{ln: ln, target: target, conns: map[net.Conn]bool{}}
	p.wg.Go(p.accept)
	return p, nil
}

// Close cuts all connections and accepts no more.
func (p *Proxy) Close() {
	_ = p.ln.Close()
	p.CutAll()
	p.wg.Wait()
}

// Addr is the address of the proxy.
func (p *Proxy) Addr() string { return p.ln.Addr().String() }

// Redirect sends new connections to another server, as after a switchover.
func (p *Proxy) Redirect(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Arm makes the proxy cut the connection of the next COMMIT.
func (p *Proxy) Arm(at Cut) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at, p.cut = at, false
}

// HasCut reports whether that has happened.
func (p *Proxy) HasCut() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cut
}

// fires returns where to cut the connection that has sent these bytes.
func (p *Proxy) fires(sent []byte) Cut {
	sent = bytes.TrimRight(sent, "\x00")
	if len(sent) < 7 || !bytes.EqualFold(sent[len(sent)-6:], []byte("commit")) || sent[len(sent)-7] == '_' {
		return CutNever
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.at
	p.at, p.cut = CutNever, p.cut || at != CutNever
	return at
}

// CutAll cuts all connections.
func (p *Proxy) CutAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
	clear(p.conns)
}

func (p *Proxy) accept() {
	for {
		c, err := p.ln.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		target := p.target
		p.mu.Unlock()
		d, err := net.Dial("tcp", target)
		if err != nil {
			_ = c.Close()
			continue
		}
		p.mu.Lock()
		p.conns[c], p.conns[d] = true, true
		p.mu.Unlock()
		last := make(chan struct{})
		p.wg.Go(func() { p.requests(c, d, last) })
		p.wg.Go(func() { p.replies(d, c, last) })
	}
}

// requests forwards the client's requests, up to a COMMIT with a cut.
func (p *Proxy) requests(from, to net.Conn, last chan struct{}) {
	defer to.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		switch p.fires(buf[:n]) {
		case CutRequest:
			_ = from.Close()
			return
		case CutLate:
			_ = from.Close()
			time.Sleep(lateness)
			_, _ = to.Write(buf[:n]) // the database may be down, too
			return
		case CutAnswer:
			close(last)
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
			_, _ = from.Read(buf) // until replies has closed it
			return
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}

// replies forwards the database's replies, except the last one before a cut.
func (p *Proxy) replies(from, to net.Conn, last chan struct{}) {
	defer to.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		select {
		case <-last:
			return
		default:
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}
