package watch

import (
	"io"
	"log/slog"
)

// traceKinds are the events for Config.Trace: connections, reads, stores and deletions.
const traceKinds = Conns | Fetchers | Mutations | Deletions

// Trace writes events as a watcher without a client. It has the limits of a watcher, so that a
// blocked writer does not delay the server. The returned channel is closed after the last line.
func (h *Hub) Trace(to io.Writer, log *slog.Logger) <-chan struct{} {
	done := make(chan struct{})
	if to == nil {
		close(done)
		return done
	}
	w, refusal := h.Join(traceKinds)
	if w == nil {
		log.Warn("cannot trace client commands", "error", refusal)
		close(done)
		return done
	}
	go func() {
		<-h.done
		w.End()
	}()
	go func() {
		defer close(done)
		var lines []byte
		for more := true; more; {
			lines, more = w.Next(lines)
			if len(lines) > 0 {
				_, _ = to.Write(lines) // an error cannot be reported anywhere
			}
		}
	}()
	return done
}
