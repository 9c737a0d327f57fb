package server

import "io"

// traceKinds are the events for Config.Trace: connections, reads, stores and deletions.
const traceKinds = watchConns | watchFetchers | watchMutations | watchDeletions

// trace writes events as a watcher without a client. It has the limits of a watcher, so that a
// blocked writer does not delay the server. The returned channel is closed after the last line.
func (s *Server) trace(to io.Writer) <-chan struct{} {
	done := make(chan struct{})
	if to == nil {
		close(done)
		return done
	}
	w, refusal := s.watchers.join(traceKinds)
	if w == nil {
		s.log.Warn("cannot trace client commands", "error", refusal)
		close(done)
		return done
	}
	go func() {
		<-s.watchers.done
		w.end()
	}()
	go func() {
		defer close(done)
		var lines []byte
		for more := true; more; {
			if lines, more = w.next(lines); len(lines) > 0 {
				_, _ = to.Write(lines) // an error cannot be reported anywhere
			}
		}
	}()
	return done
}
