package transport

import "sync"

// loops are the event loops of a transport, with their acceptors.
type loops struct {
	acceptors []*acceptor // one for each listener without TLS
	all       []*loop
	running   sync.WaitGroup
}

// startLoops starts n loops, which accept no connection before serve is called.
func startLoops(t *Transport, n int) (*loops, error) {
	ls := &loops{}
	for _, ln := range t.listeners {
		if t.secures(ln) {
			continue // see handshake
		}
		a, err := newAcceptor(t, ln)
		if err != nil {
			ls.stop()
			return nil, err
		}
		ls.acceptors = append(ls.acceptors, a)
	}
	for i := range n {
		l, err := newLoop(t, i)
		if err != nil {
			ls.stop()
			return nil, err
		}
		ls.all = append(ls.all, l)
		ls.running.Go(l.run)
	}
	for _, a := range ls.acceptors {
		a.loops = ls.all
	}
	growDescriptorTable(ls.all[0].epoll, t.MaxConns)
	return ls, nil
}

func (ls *loops) serve() {
	ls.all[0].accept.Store(&ls.acceptors)
	for _, a := range ls.acceptors {
		a.watch()
	}
}

// refuse accepts no more connections.
func (ls *loops) refuse() {
	for _, a := range ls.acceptors {
		a.close()
	}
}

// stop waits for the loops, whose connections are all closed.
func (ls *loops) stop() {
	ls.refuse()
	for _, l := range ls.all {
		l.end()
	}
	ls.running.Wait()
	for _, l := range ls.all {
		l.close()
	}
}
