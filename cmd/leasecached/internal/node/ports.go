package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"syscall"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/build"
	"github.com/leasecache/leasecache/internal/resident"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin"
)

// service is the part of the server that Command uses.
type service interface {
	Serve() error               // returns when Stop has been called, or when it fails
	Listening() <-chan struct{} // closed when clients can connect
	Stop(context.Context) error
	Reload() error // reloads the authentication file
	Addr() string
	AdminAddr() string              // server.NoPort without one
	Addrs() []net.Addr              // of all ports and sockets for clients
	ShutdownAsked() <-chan struct{} // closed when a client sends "shutdown"
}

// ports implements service with the real servers. admin and member may be nil.
type ports struct {
	clients    *server.Server
	admin      *admin.Server
	member     *member
	stop       stopTimes
	unlockDisk func() error
}

// listen opens the ports. Nothing is served before service.Serve.
func listen(c *Command) (service, error) {
	cfg, log, m := &c.Config, c.log, c.member
	users := access.Options{Required: len(cfg.ExposedPorts()) > 0, Audit: c.audit}
	if m != nil {
		users.Member = m.ID()
	}
	tier, unlockDisk, err := openDisk(cfg, c.diskFiles, log)
	if err != nil {
		return nil, err
	}
	clients, err := server.New(server.Config{
		Listen:        cfg.Listen,
		MoreListen:    cfg.MoreListen,
		UnixSocket:    cfg.UnixSocket,
		UnixMode:      cfg.UnixMode,
		Memory:        cfg.Memory,
		MaxItem:       cfg.MaxItemSize,
		MaxConns:      cfg.MaxConnections,
		StallTimeout:  cfg.StallTimeout,
		IdleTimeout:   cfg.IdleTimeout,
		Turn:          cfg.RequestsPerEvent,
		LeaseOnly:     cfg.LeaseOnly,
		AuthFile:      cfg.AuthFile,
		Access:        users,
		AllowShutdown: cfg.AllowShutdown,
		Denied:        cfg.Denied,
		Admission:     admission(cfg, c.certs),
		Loops:         loops(cfg),
		Ring:          cfg.IO == "uring" || cfg.IO == "auto",
		Version:       build.Version(),
		Trace:         cfg.Trace,
		Disk:          tier,
		Keeper:        c.keeper,
		Peers:         m.peers(),
		IsOnlyNode:    m != nil && m.IsOnlyNode(),
		Logger:        log,
	})
	if err != nil {
		return nil, errors.Join(suggestFlag(err, "listen"), unlockDisk())
	}
	resident.LimitHeap(clients.HeapLimit())
	p := ports{clients: clients, member: m, stop: newStopTimes(cfg), unlockDisk: unlockDisk}
	if cfg.Admin != server.NoPort || cfg.Health != server.NoPort || m != nil { // a member always needs it: the dashboards of other nodes query it
		options := adminOptions(cfg, c.certs)
		options.MayHaveUsers = m.mayHaveUsers()
		if p.admin, err = admin.New(options, clients, m.admin(), log); err != nil {
			flag := "admin"
			if errors.Is(err, admin.ErrHealthPort) {
				flag = "health"
			}
			return nil, errors.Join(suggestFlag(err, flag), clients.Stop(context.Background()), unlockDisk())
		}
		if addr := p.admin.HealthAddr(); addr != nil {
			log.Info("opened the port for health and metrics", "health", addr.String())
		}
		if h, ok := log.Handler().(logHandler); ok {
			p.admin.CountDroppedLogLines(&h.writer.dropped)
		}
	}
	if m != nil {
		m.setServer(clients, p.AdminAddr())
	}
	if err := m.loadValues(cfg, clients.Host()); err != nil { // last, because the saved rows can be read only once
		return nil, errors.Join(err, clients.Stop(context.Background()), unlockDisk())
	}
	return p, nil
}

// suggestFlag extends an error about an unusable address with the flag that changes the address.
func suggestFlag(err error, flag string) error {
	var op *net.OpError
	switch {
	case !errors.As(err, &op):
	case errors.Is(op, syscall.EADDRINUSE):
		return fmt.Errorf("%w: use another port with --%s HOST:PORT", err, flag)
	case errors.Is(op, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%w: this machine does not have the address of --%s; if the address is assigned later during boot, start the node when the network is up", err, flag)
	}
	return err
}

// warnLoopbackName warns if the name in --cluster has put that port on loopback, as a machine's own name does on Debian.
func warnLoopbackName(log *slog.Logger, name, listening string) {
	isMeant := name == "" || strings.EqualFold(name, "localhost")
	if isMeant || !config.IsLoopback(listening) {
		return
	}
	log.Warn("the name in --cluster resolves to a loopback address, so nodes on other machines cannot connect; "+
		"give that name this machine's address in /etc/hosts, or use 0.0.0.0 in --cluster, --listen and --admin, and put the name into --advertise",
		"name", name, "address", listening)
}

// defaultThreads is one for each core, unless the node is too small for so many. Each thread has buffers in the heap, whose limit
// follows from the memory alone. With too many threads, the node would exceed its memory and collect garbage all the time.
func defaultThreads(cores int, memory int64) int {
	const alwaysAllowed, memoryPerThread = 8, 8 << 20
	return min(cores, max(alwaysAllowed, int(memory/memoryPerThread)))
}

// loops is the number of event loops; 0 means a goroutine for each connection.
func loops(c *config.Config) int {
	if c.IO == "goroutines" || c.IO == "auto" && runtime.GOOS != "linux" {
		return 0
	}
	return c.Threads
}

// processors is the GOMAXPROCS for the settings. It is one more than the number of
// loops: without a spare processor Go's monitor thread considers a busy loop that sleeps in the
// kernel to be stuck, and interrupts it every few microseconds.
func processors(c *config.Config) int {
	if n := loops(c); n > 0 {
		return n + 1
	}
	return c.Threads
}

// Serve returns when one of the servers fails, or when all have stopped.
func (p ports) Serve() error {
	all := []func() error{func() error { return suggestFlag(p.clients.Serve(), "listen") }}
	if p.admin != nil {
		all = append(all, p.admin.Serve)
	}
	if p.member != nil {
		all = append(all, p.member.serve)
	}
	ends := make(chan error, len(all))
	for _, serve := range all {
		go func() { ends <- serve() }()
	}
	for range all {
		if err := <-ends; err != nil {
			return err
		}
	}
	return nil
}

func (p ports) Reload() error {
	defer p.member.authFileChanged()
	return p.clients.ReloadUsers()
}

func (p ports) Addr() string      { return p.clients.Addr().String() }
func (p ports) Addrs() []net.Addr { return p.clients.Addrs() }

func (p ports) AdminAddr() string {
	if p.admin == nil || p.admin.Addr() == nil {
		return server.NoPort
	}
	return p.admin.Addr().String()
}

func (p ports) Listening() <-chan struct{} { return p.clients.Listening() }

func (p ports) ShutdownAsked() <-chan struct{} { return p.clients.ShutdownAsked() }
