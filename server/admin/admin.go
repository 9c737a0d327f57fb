// Package admin serves the admin port of a node over HTTP: health, metrics and the API of leasectl.
// It uses only exported methods of the server, and no client's command depends on it.
//
// The Go API of this package may change in any release.
package admin

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/leasecache/leasecache/internal/dashboard"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/owner"
)

// Options are the settings of a Server.
type Options struct {
	Admin    Port // has all routes
	Health   Port // has only health and metrics
	Login    bool // the API needs an administrator's certificate or token, even while clients need not log in
	Insecure bool // without Login: the API never needs one, and browsers may call the admin port by any name
	// MayHaveUsers says that clients may have to log in, for the time until the node knows its cluster's users.
	MayHaveUsers bool

	Certificates func() []*x509.Certificate // of this node, then of its authorities; nil without TLS
	DataDir      string                     // has the token of this node, and its free space is reported; empty without one
	Profiles     http.Handler               // serves /debug/pprof/ to administrators; nil turns it off
}

// pathProfiles is where go tool pprof looks.
const pathProfiles = "/debug/pprof/"

// ErrHealthPort marks an error of New that concerns the health port.
var ErrHealthPort = errors.New("cannot listen for health checks")

// Server is the HTTP server of the admin port and the health port.
type Server struct {
	srv             *server.Server
	cluster         Cluster // nil without a cluster
	log             *slog.Logger
	admin, health   *openPort
	login, insecure bool
	mayHaveUsers    bool
	token           *ownToken // nil if the port never needs a login
	metrics         *prometheus.Registry
	certificates    func() []*x509.Certificate
	dataDir         string
	failedLogins    atomic.Uint64
	asked           atomic.Pointer[time.Time] // when /readyz was last requested

	ctx    context.Context // ends with Stop
	cancel context.CancelFunc
}

// New opens the ports and serves nothing yet. cluster is nil for a node without a cluster.
func New(o Options, srv *server.Server, cluster Cluster, log *slog.Logger) (_ *Server, err error) {
	s := &Server{srv: srv, cluster: cluster, log: log, login: o.Login, insecure: o.Insecure, certificates: o.Certificates, dataDir: o.DataDir, metrics: prometheus.NewRegistry()}
	if s.certificates == nil {
		s.certificates = func() []*x509.Certificate { return nil }
	}
	s.mayHaveUsers = o.MayHaveUsers
	if o.Admin.Addr != "" && (o.Login || !o.Insecure) {
		s.token = openOwnToken(o.DataDir)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	all := s.healthRoutes()
	dashboard.Register(all) // its files have no data, and it needs them to ask for a login
	all.Handle("/", s.guard(s.routes()))
	if o.Profiles == nil {
		o.Profiles = s.json(func(*http.Request) (any, error) {
			return nil, httpError{http.StatusNotFound, "profiles are off: start the node with --admin-profiles"}
		})
	}
	all.Handle(pathProfiles, s.guard(o.Profiles))
	if s.admin, err = o.Admin.open(all, log); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot listen for the admin interface: %w", err), s.Stop(context.Background()))
	}
	s.admin.auditHandshakes(&srv.Users().Audit)
	if s.health, err = o.Health.open(s.healthRoutes(), log); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", ErrHealthPort, err), s.Stop(context.Background()))
	}
	go srv.Monitor(s.ctx)
	return s, nil
}

// Addr returns the address of the admin port, or nil.
func (s *Server) Addr() net.Addr { return s.admin.addr() }

// HealthAddr returns the address of the health port, or nil.
func (s *Server) HealthAddr() net.Addr { return s.health.addr() }

// Serve handles requests until Stop, and then returns nil.
func (s *Server) Serve() error {
	ends := make(chan error, 2)
	go func() { ends <- s.admin.serve() }()
	go func() { ends <- s.health.serve() }()
	if err := <-ends; err != nil {
		return err
	}
	return <-ends
}

// stopTimeout is how long Stop waits for requests in progress.
const stopTimeout = time.Second

// Stop closes the ports when the requests in progress are done, or after stopTimeout. The limit is
// short, because net/http also waits for new connections without a request, and browsers and health
// checks keep such connections open.
func (s *Server) Stop(ctx context.Context) error {
	s.cancel()
	defer s.token.close()
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	return errors.Join(s.admin.stop(ctx), s.health.stop(ctx))
}

func (s *Server) routes() http.Handler {
	s.metrics.MustRegister(collector{s.srv, s.cluster}, signalCollector{s}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+api.PathStatus, s.json(s.status))
	mux.HandleFunc("GET "+api.PathShards, s.json(s.shards))
	mux.HandleFunc("GET "+api.PathLeases, s.json(s.relayed(s.leases)))
	mux.HandleFunc("GET "+api.PathIntents, s.json(s.relayed(s.intents)))
	mux.HandleFunc("GET "+api.PathDoubts, s.json(s.relayed(s.doubts)))
	mux.HandleFunc("GET "+api.PathInspect, s.json(s.inspect))
	mux.HandleFunc("GET "+api.PathGet, s.json(s.get))
	mux.HandleFunc("POST "+api.PathInvalidate, s.json(s.invalidate))
	mux.HandleFunc("GET "+api.PathNodes, s.json(s.nodes))
	mux.HandleFunc("GET "+api.PathOwners, s.json(s.owners))
	mux.HandleFunc("POST "+api.PathMove, s.move)
	mux.HandleFunc("POST "+api.PathDrain, s.json(operatorCommand(s, agreementTimeout, drain)))
	mux.HandleFunc("POST "+api.PathSet, s.json(operatorCommand(s, agreementTimeout, set)))
	mux.HandleFunc("POST "+api.PathForget, s.json(operatorCommand(s, agreementTimeout, forget)))
	mux.HandleFunc("POST "+api.PathFlush, s.json(s.flush))
	mux.HandleFunc("POST "+api.PathFence, s.json(s.fence))
	mux.HandleFunc("GET "+api.PathSigns, s.json(s.signs))
	mux.HandleFunc("POST "+api.PathSigns, s.json(s.nameSign))
	mux.HandleFunc("GET "+api.PathDisk, s.json(s.disk))
	mux.HandleFunc("POST "+api.PathDisk, s.json(s.resizeDisk))
	mux.HandleFunc("GET "+api.PathUsers, s.json(s.users))
	mux.HandleFunc("POST "+api.PathUsers, s.json(s.changeUser))
	mux.HandleFunc("GET "+api.PathSignals, s.json(func(*http.Request) (any, error) { return s.signals(), nil }))
	mux.HandleFunc("GET "+api.PathHotKeys, s.json(s.hotKeys))
	mux.HandleFunc("GET "+api.PathKeys, s.json(s.keys))
	mux.HandleFunc("GET "+api.PathEvents, s.json(s.events))
	mux.HandleFunc("GET "+api.PathPeek, s.json(s.peek))
	mux.HandleFunc("GET "+pathValuePart, s.json(s.valuePart))
	mux.HandleFunc("GET "+api.PathFollow, s.json(s.following))
	mux.HandleFunc("POST "+api.PathFollow, s.json(s.changeFollowed))
	mux.HandleFunc("POST "+api.PathProofs, s.json(s.proofs))
	mux.HandleFunc("POST "+api.PathHarms, s.json(s.harms))
	mux.HandleFunc("GET "+pathNodeProof, s.json(s.nodeProof))
	mux.HandleFunc("GET "+api.PathDurable, s.json(s.durable))
	mux.HandleFunc("POST "+api.PathDurable, s.json(s.changeDurable))
	s.countVerified(mux)
	s.serveOverview(mux)
	mux.HandleFunc("/", s.json(func(r *http.Request) (any, error) {
		return nil, httpError{http.StatusNotFound, "not found: " + r.URL.Path}
	}))
	s.serveNodes(mux)
	return mux
}

// httpError is an error with its HTTP status.
type httpError struct {
	status int
	text   string
}

func (p httpError) Error() string { return p.text }

func writeError(w http.ResponseWriter, status int, e api.Error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(e) // the client may be gone
}

func badRequest(format string, args ...any) error {
	return httpError{http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

// json makes an HTTP handler from a function that returns the value to encode.
func (s *Server) json(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := f(r)
		status := http.StatusOK
		if err != nil {
			status = http.StatusInternalServerError
			var p httpError
			switch {
			case errors.As(err, &p):
				status = p.status
			case errors.Is(err, owner.ErrUnavailable):
				status = http.StatusServiceUnavailable
			}
			body = api.Error{Error: err.Error()}
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if err := json.NewEncoder(w).Encode(body); err != nil {
			s.log.Debug("cannot send an admin reply", "path", r.URL.Path, "error", err)
		}
	}
}

func millis(ns int64) int64 { return (ns + int64(time.Millisecond) - 1) / int64(time.Millisecond) }
