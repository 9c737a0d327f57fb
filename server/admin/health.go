package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leasecache/leasecache/server/admin/api"
)

// healthRoutes need no login, and show no keys. The health port has only these.
func healthRoutes(ready func() error, metrics http.Handler) *http.ServeMux {
	mux := http.NewServeMux()
	// Any method will do: HAProxy's `option httpchk` sends OPTIONS, and others HEAD.
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = fmt.Fprintln(w, "ready")
	})
	mux.Handle("GET /metrics", metrics)
	return mux
}

// maxScrapes limits the scrapes of a port at one time, because each takes the locks of all shards.
const maxScrapes = 8

func (s *Server) healthRoutes() *http.ServeMux {
	return healthRoutes(func() error {
		s.asked.Store(new(time.Now()))
		return s.ready()
	}, promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes}))
}

// watchedFor is how long after a request for /readyz something counts as watching it.
const watchedFor = time.Minute

// Watched reports whether something watches /readyz, such as a load balancer.
func (s *Server) Watched() bool {
	asked := s.asked.Load()
	return asked != nil && time.Since(*asked) <= watchedFor
}

// ServeWaiting serves both ports while the node waits for a cluster, which can take as long as other nodes are down. It
// replies to health checks, to leasectl, and to Prometheus, whose alerts need a value. stop closes the ports for New, which
// also reports a port that is in use.
func ServeWaiting(o Options, why func() string, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, port := range []Port{o.Admin, o.Health} {
		if p, err := port.open(waitingRoutes(why), log); err == nil {
			running.Go(func() { _ = p.serve() })
			running.Go(func() { <-ctx.Done(); _ = p.stop(ctx) })
		}
	}
	return func() { cancel(); running.Wait() }
}

func waitingRoutes(why func() string) http.Handler {
	mux := healthRoutes(func() error { return fmt.Errorf("not in a cluster yet: %s", why()) },
		http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
			_, _ = fmt.Fprint(w, "# HELP leasecache_ready Whether this node is ready to serve requests.\n# TYPE leasecache_ready gauge\nleasecache_ready 0\n")
		}))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		writeError(w, http.StatusServiceUnavailable, api.Error{Error: "the node is not in a cluster yet: " + why()})
	})
	return mux
}
