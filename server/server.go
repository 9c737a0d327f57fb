package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/command"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/internal/watch"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
)

// Server is one node.
type Server struct {
	cfg     Config
	log     *slog.Logger
	started int64

	clock     *clock.Clock
	session   *clock.Session
	cache     *memory.Cache
	owner     *owner.Owner
	proofs    *proof.Table
	routes    *route.Table
	users     *access.Directory
	budget    *reply.Budget
	stats     *stats.Counters
	watchers  *watch.Hub
	forwarder *forward.Node
	commands  command.Node
	transport *transport.Transport

	addrs   []net.Addr // the ports, then the Unix socket
	trimmer heapTrimmer
	losses  lossLog
	traced  <-chan struct{} // closed after the last line for Config.Trace

	memory                 atomic.Int64 // Config.Memory, or the value of cache_memlimit
	resizing               sync.Mutex
	forHolders, forDurable int64 // bytes of memory; guarded by resizing
	backupNews             chan struct{}
	statsBase              atomic.Pointer[statCounts]
	resetting              sync.Mutex

	listening    chan struct{} // see Listening
	hasSession   chan struct{} // closed by the first session
	sessionOnce  sync.Once
	begunSession atomic.Uint64 // see begun

	ctx    context.Context // ends when the server stops
	cancel context.CancelFunc
	save   func(context.Context, *owner.Owner) // see Host.OnStop; may be nil
}

// New returns a server that has its ports but does not serve yet. So its address is known, and a port
// in use is an error here. The caller closes the keeper after Stop.
func New(cfg Config) (*Server, error) {
	cfg.fill()
	users, err := access.Open(cfg.AuthFile, cfg.Access, cfg.Logger)
	if err != nil {
		return nil, err
	}
	limits, err := leaseLimits(cfg.Memory, cfg.Keeper.Shards())
	if err != nil {
		return nil, err
	}
	cache, err := memory.New(memory.Options{
		Bytes:         cfg.Memory - nonValueMemory(cfg.Memory) - cfg.Disk.Memory(),
		Reserve:       reserveFactor * cfg.Memory,
		MaxItem:       cfg.MaxItem,
		Hash:          shard.Hash,
		MaxPartitions: int(cfg.Keeper.Shards()), // each shard is in one partition
	})
	if err != nil {
		return nil, err
	}
	listeners, err := cfg.listen()
	if err != nil {
		_ = cache.Close()
		return nil, err
	}
	s := &Server{
		cfg:        cfg,
		log:        cfg.Logger,
		clock:      clock.New(),
		cache:      cache,
		routes:     route.NewTable(cfg.Keeper.Shards()),
		users:      users,
		backupNews: make(chan struct{}, 1),
		listening:  make(chan struct{}),
		hasSession: make(chan struct{}),
	}
	if !cfg.IsOnlyNode {
		close(s.listening)
	}
	s.stats = stats.New(s.clock, hotKeyMemory(cfg.Memory))
	s.trimmer.srv, s.losses.log = s, cfg.Logger
	s.budget = reply.NewBudget(connBudget(&cfg), s.trimmer.schedule)
	s.watchers = watch.NewHub(s.budget, s.watchChanged)
	ctx, cancel := context.WithCancelCause(context.Background())
	s.ctx, s.cancel = ctx, func() { cancel(forward.ErrStopping) }
	s.transport, err = transport.New(s.ctx, transportHost{s}, listeners, transport.Options{
		MaxConns: cfg.MaxConns, MaxWaiting: command.MaxWaitingReplies, MaxHeld: s.heldLimit(),
		StallTimeout: cfg.StallTimeout, IdleTimeout: cfg.IdleTimeout,
		Loops: cfg.Loops, Ring: cfg.Ring, Budget: s.budget, Logger: cfg.Logger, Admission: cfg.Admission,
	})
	if err != nil {
		s.cancel()
		return nil, errors.Join(err, cache.Close())
	}
	for _, ln := range listeners {
		s.addrs = append(s.addrs, ln.Addr())
	}
	s.traced = s.watchers.Trace(cfg.Trace, s.log)
	s.started = s.clock.Now()
	s.memory.Store(cfg.Memory)
	s.owner = owner.New(owner.Options{
		Keeper:  cfg.Keeper,
		Cache:   cache,
		Tier:    cfg.Disk,
		Limits:  limits,
		Events:  int(eventMemory(cfg.Memory)),
		Clock:   s.clock.Now,
		Lost:    s.losses.add,
		Reading: func() int64 { return s.session.Read().Now },

		HolderBytes:    cfg.Memory / holderShareOf,
		HoldersResized: func() { go s.reserveForHolders() },

		Durable: durable.Node{News: s.backupNews, Call: s.callPeer, Memory: s.memory.Load, Reserve: s.reserveForDurable},
	})
	s.proofs = proof.NewTable(s.owner.Followed(), s.Host().Clock, s.log)
	s.session = clock.NewSession(s.clock, s.owner, s.proofs)
	s.initCommands()
	if k, ok := cfg.Keeper.(singleNodeKeeper); ok {
		if err := s.openAllShards(k); err != nil {
			return nil, errors.Join(err, s.Stop(context.Background()))
		}
	}
	s.logDoubts()
	return s, nil
}

// initCommands connects the forwarder and the commands with the other parts.
func (s *Server) initCommands() {
	cfg := &s.cfg
	s.forwarder = &forward.Node{Config: forward.Config{
		Context: s.ctx, Log: s.log,
		ID: cfg.Keeper.Node(), Shards: cfg.Keeper.Shards(), Peers: cfg.Peers, Routes: s.routes, Clock: s.clock, Session: s.session,
		Budget: s.budget, Stats: s.stats, Timeout: cfg.forwardTimeout, MaxHeld: s.heldLimit(), ServeLocal: s.commands.ServeLocal,
	}}
	var leaseOnly [][]byte
	for _, prefix := range cfg.LeaseOnly {
		leaseOnly = append(leaseOnly, []byte(prefix))
	}
	_, alone := cfg.Keeper.(singleNodeKeeper)
	s.commands.Init(command.Config{
		Context: s.ctx, Log: s.log, Server: commandHost{s}, Owner: s.owner, Forwarder: s.forwarder, Clock: s.clock, Session: s.session,
		Proofs: s.proofs, Users: s.users, Budget: s.budget, Stats: s.stats, Transport: s.transport.Counters, Watchers: s.watchers,

		Limits: protocol.Limits{MaxBody: cfg.MaxItem, MaxIntent: cfg.Keeper.LongestIntent()},
		Turn:   cfg.Turn, LeaseOnly: leaseOnly, Denied: command.Denied(cfg.Denied), Version: s.versionLine(), Listeners: len(s.addrs),
		AllowShutdown: cfg.AllowShutdown, NearCopies: !alone || cfg.NoSuccessor, HasDisk: cfg.Disk != nil,
	})
}

// logDoubts logs shards that cost misses until they are fenced or open again.
func (s *Server) logDoubts() {
	doubt, closed := 0, 0
	for _, v := range s.owner.Shards(s.clock.Now()) {
		if v.State.DoubtBelow != 0 {
			doubt++
		}
		if v.State.ClosedFor > 0 {
			closed++
		}
	}
	if doubt > 0 {
		s.log.Warn("shards are in doubt: writers from before the restart may still commit; their keys are not cached until a client fences the source",
			"shards", doubt)
	}
	if closed > 0 {
		s.log.Warn("shards are closed until bounded intents from before the restart have expired", "shards", closed)
	}
}

// HeapLimit returns the limit for Go's heap, for debug.SetMemoryLimit. With it the process
// stays within Config.Memory plus what connections may take.
func (s *Server) HeapLimit() int64 { return heapLimit(&s.cfg) }

// Addr returns the address for clients: the port, or the Unix socket if there is no port.
func (s *Server) Addr() net.Addr { return s.addrs[0] }

// Addrs returns all addresses for clients, beginning with Addr.
func (s *Server) Addrs() []net.Addr { return slices.Clone(s.addrs) }

func (s *Server) connections() int { return s.transport.Open() }

// Stop stops the server in order. It may be called once. The cause of the context's end is logged
// and returned.
func (s *Server) Stop(ctx context.Context) error {
	s.AnnounceStop()
	// 1. Accept no more clients.
	s.transport.Refuse()
	// 2. Close the gate: no command has an effect any more, parked reads are rejected, and the
	// keeper gets what it must store for the next start.
	s.forwarder.Drained.Store(s.owner.Serving() == 0)
	err := s.owner.Stop(ctx)
	var saving sync.WaitGroup // beside the next steps, which a client can hold up
	saving.Go(func() {
		if s.save != nil {
			s.save(ctx, s.owner)
		}
		if s.cfg.Disk != nil {
			s.cfg.Disk.Close(ctx)
		}
	})
	// 3. Commands that wait for the keeper find the gate closed, and reply.
	s.cancel()
	// 4. Connections write their replies and close.
	if unread := s.transport.Drain(ctx); unread > 0 {
		s.log.Warn("closed connections whose clients had not read their replies", "clients", unread, "error", context.Cause(ctx))
	}
	s.commands.Stop()
	select {
	case <-s.traced:
	case <-time.After(watch.LastLinesTimeout): // the trace is not read
	}
	s.transport.Close()
	saving.Wait()
	s.losses.flush()
	// 5. Free the memory, which no command uses any more.
	return errors.Join(err, s.cache.Close())
}

// ShutdownAsked returns a channel that is closed when a client sends shutdown, if Config allows
// it. The caller then stops the server.
func (s *Server) ShutdownAsked() <-chan struct{} { return s.commands.ShutdownAsked() }

// versionLine begins with the version of memcached that has the same commands, because clients
// read three numbers from it.
func (s *Server) versionLine() string { return "1.6.47 leasecache " + s.cfg.Version }

// threads returns the number of threads that serve clients, as memcached counts them.
func (s *Server) threads() int {
	if s.cfg.Loops > 0 {
		return s.cfg.Loops
	}
	return runtime.GOMAXPROCS(0)
}

// watchChanged lets the store report evictions only while a watcher wants them.
func (s *Server) watchChanged(kinds watch.Kinds) {
	if kinds&watch.Evictions != 0 {
		s.cache.OnEvict(func(key []byte, it memory.Item) { s.watchers.NotifyEvicted(s.clock.Now(), key, it) })
	} else {
		s.cache.OnEvict(nil)
	}
}

// Users returns the users of this node, for its admin port and its cluster.
func (s *Server) Users() *access.Directory { return s.users }

// ReloadUsers reads the authentication file again, if there is one. Open connections stay
// logged in. After an error the previous users remain valid.
func (s *Server) ReloadUsers() error {
	err := s.users.Reload()
	if err == nil && s.cfg.AuthFile != "" {
		s.log.Info("reloaded the authentication file", "file", s.cfg.AuthFile)
	}
	return err
}
