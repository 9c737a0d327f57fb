package server

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/internal/watch"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
)

// Config has the settings of a Server. The defaults of zero fields are in brackets.
type Config struct {
	Listen       string         // address of the client port; port 0 is a free one, NoPort is none [127.0.0.1:11211]
	MoreListen   []string       // more addresses for clients
	Listener     net.Listener   // for clients, instead of all addresses; with Loops it must have a socket. Stop closes it
	UnixSocket   string         // path of a Unix socket for clients; none if empty
	UnixMode     fs.FileMode    // permissions of the Unix socket [0700]
	Memory       int64          // bytes for values, index, lease state and the process [1 GiB]
	MaxItem      int            // largest value in bytes [1 MiB]
	MaxConns     int            // maximum number of client connections [1024]
	StallTimeout time.Duration  // how long a client may stall inside a request or a reply [30 s]
	IdleTimeout  time.Duration  // how long a client may send no request; 0 is unlimited
	Turn         int            // requests of a connection that are executed before other connections have their turn [1000]
	LeaseOnly    []string       // prefixes of keys that plain commands may not store
	AuthFile     string         // file of memcached's ASCII authentication; may be empty
	Access       access.Options // the users of a cluster, and the audit log
	Denied       Denied         // commands that clients may not use

	Admission transport.Admission // TLS, and limits for addresses, handshakes and overload

	Loops         int  // number of event loops; 0 gives each connection a goroutine
	Ring          bool // the loops use io_uring where the kernel allows it
	AllowShutdown bool // clients may stop the server: see ShutdownAsked
	// NoSuccessor promises that no server takes over at once if this one crashes, as in a test. Only then does a node without
	// a cluster grant near copies.
	NoSuccessor bool

	Version string    // of this program
	Trace   io.Writer // gets a line for each connection and command; may be nil
	Keeper  Keeper
	Disk    *disk.Tier   // nil is none. It takes its memory from Memory. Host.Load starts it, and Stop closes it
	Peers   Peers        // calls other nodes; nil without a cluster
	Logger  *slog.Logger // [slog.Default()]

	connMemory     int64         // memory that connections may keep, for tests [four fifths of connShare]
	forwardTimeout time.Duration // for tests [the constant]
}

// NoPort as Config.Listen opens no TCP port.
const NoPort = "none"

// ErrListen is the error of New if it cannot listen on an address.
var ErrListen = transport.ErrListen

// addresses returns the TCP addresses to listen on. Other nodes and clients learn the first.
func (c *Config) addresses() []string {
	if c.Listen == NoPort {
		return nil
	}
	return append([]string{c.Listen}, c.MoreListen...)
}

// listen opens the addresses for clients.
func (c *Config) listen() ([]net.Listener, error) {
	if c.Listener != nil {
		return []net.Listener{c.Listener}, nil
	}
	return transport.Listen(c.addresses(), c.UnixSocket, c.UnixMode)
}

func (c *Config) fill() {
	if c.Listener != nil {
		c.Listen, c.MoreListen, c.UnixSocket = NoPort, nil, ""
	}
	if c.Listen == "" {
		c.Listen = "127.0.0.1:11211"
	}
	if c.UnixMode == 0 {
		c.UnixMode = 0o700
	}
	if c.Memory == 0 {
		c.Memory = 1 << 30
	}
	if c.MaxItem == 0 {
		c.MaxItem = memory.DefaultMaxItem
	}
	if c.MaxConns == 0 {
		c.MaxConns = 1024
	}
	if c.StallTimeout == 0 {
		c.StallTimeout = 30 * time.Second
	}
	if c.forwardTimeout == 0 {
		c.forwardTimeout = forwardTimeout
	}
	if c.Turn == 0 {
		c.Turn = 1000
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
}

// Server is one node.
type Server struct {
	cfg               Config
	log               *slog.Logger
	clock             *clock.Clock
	started           int64
	limits            protocol.Limits
	leaseOnlyPrefixes [][]byte

	cache          *memory.Cache
	owner          *owner.Owner
	proofs         *proof.Table
	routes         *route.Table
	selfConn       *peerConn // for requests that this node forwarded and now owns
	session        *clock.Session
	begunSession   atomic.Uint64 // see begun
	stopsSoon      atomic.Bool   // see AnnounceStop
	drained        atomic.Bool   // it served no shard when Stop began
	addrs          []net.Addr    // the ports, then the Unix socket
	transport      *transport.Transport
	stats          *stats.Counters
	budget         *reply.Budget
	trimmer        heapTrimmer
	users          *access.Directory
	foreign        [foreignKinds]transport.LogLimit
	losses         lossLog
	flushLog       loglimit.Limiter
	watchers       *watch.Hub
	traced         <-chan struct{} // closed after the last line for Config.Trace
	lastConnNumber atomic.Int64
	remoteWaits    atomic.Int32 // see maxRemoteWaits

	memory        atomic.Int64 // Config.Memory, or the value of cache_memlimit
	statsBase     atomic.Pointer[statCounts]
	resizing      sync.Mutex
	resetting     sync.Mutex
	countingSizes atomic.Bool  // a connection executes stats sizes
	flushedAt     atomic.Int64 // time of the newest flush, which may be in the future; 0 for none
	noCrawler     atomic.Bool  // after lru_crawler disable

	shutdown     chan struct{} // closed by the command shutdown
	shutdownOnce sync.Once

	queries queries
	signals atomic.Pointer[map[string]*peerSignals]

	dumping atomic.Bool // one dump at a time, as in memcached

	hasSession  chan struct{} // closed by the first session
	sessionOnce sync.Once

	ctx    context.Context // ends when the server stops
	cancel context.CancelFunc

	background sync.WaitGroup // commands that wait for the keeper or for other nodes

	save func(context.Context, *owner.Owner) // see Host.OnStop; may be nil

	mu        sync.Mutex
	peerConns map[*peerConn]struct{}
	stopped   bool
}

// New returns a server that listens but does not serve yet. So its address is known, and a port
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
		limits:     protocol.Limits{MaxBody: cfg.MaxItem, MaxIntent: cfg.Keeper.LongestIntent()},
		cache:      cache,
		peerConns:  make(map[*peerConn]struct{}),
		routes:     route.NewTable(cfg.Keeper.Shards()),
		users:      users,
		shutdown:   make(chan struct{}),
		hasSession: make(chan struct{}),
	}
	s.stats = stats.New(s.clock, hotKeyMemory(cfg.Memory))
	s.trimmer.srv, s.losses.log = s, cfg.Logger
	s.budget = reply.NewBudget(connBudget(&cfg), s.trimmer.schedule)
	s.watchers = watch.NewHub(s.budget, s.watchChanged)
	ctx, cancel := context.WithCancelCause(context.Background())
	s.ctx, s.cancel = ctx, func() { cancel(errStopping) }
	s.transport, err = transport.New(s.ctx, transportHost{s}, listeners, transport.Options{
		MaxConns: cfg.MaxConns, MaxWaiting: maxWaitingReplies, MaxHeld: s.heldLimit(),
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
	for _, prefix := range cfg.LeaseOnly {
		s.leaseOnlyPrefixes = append(s.leaseOnlyPrefixes, []byte(prefix))
	}
	s.started = s.clock.Now()
	s.lastConnNumber.Store(int64(len(listeners) - 1)) // stats conns gives the listeners the numbers before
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
	})
	s.proofs = proof.NewTable(s.owner.Followed(), s.Host().Clock, s.log)
	s.session = clock.NewSession(s.clock, s.owner, s.proofs)
	s.selfConn = s.newPeerConn()
	if k, ok := cfg.Keeper.(singleNodeKeeper); ok {
		if err := s.openAllShards(k); err != nil {
			return nil, errors.Join(err, s.Stop(context.Background()))
		}
	}
	s.logDoubts()
	return s, nil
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

// firstSessionTimeout is how long clients wait for the first session after a start.
const firstSessionTimeout = time.Second

// Serve accepts connections until Stop, and returns nil then. It begins with the first session,
// or after a second without one:
//
//	1 A node of three restarts, and its clients reconnect at once. 2 It has neither a map nor a
//	session yet. It would reject requests that the other nodes can serve.
func (s *Server) Serve() error {
	select {
	case <-s.hasSession:
	case <-time.After(firstSessionTimeout):
	case <-s.ctx.Done():
		return nil
	}
	s.transport.Serve()
	return nil
}

func (s *Server) connections() int { return s.transport.Open() }

// Stop stops the server in order. It may be called once. The cause of the context's end is logged
// and returned.
func (s *Server) Stop(ctx context.Context) error {
	s.AnnounceStop()
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	// 1. Accept no more clients.
	s.transport.Refuse()
	// 2. Close the gate: no command has an effect any more, parked reads are rejected, and the
	// keeper gets what it must store for the next start.
	s.drained.Store(s.owner.Serving() == 0)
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
	s.stopPeerConns()
	s.background.Wait() // only connections start background commands
	select {
	case <-s.traced:
	case <-time.After(lastLinesTimeout): // the trace is not read
	}
	s.transport.Close()
	saving.Wait()
	s.losses.flush()
	// 5. Free the memory, which no command uses any more.
	return errors.Join(err, s.cache.Close())
}

// ShutdownAsked returns a channel that is closed when a client sends shutdown, if Config allows
// it. The caller then stops the server.
func (s *Server) ShutdownAsked() <-chan struct{} { return s.shutdown }

// leaseOnly reports whether plain commands may not store the key.
func (s *Server) leaseOnly(key []byte) bool {
	for _, prefix := range s.leaseOnlyPrefixes {
		if bytes.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

// heldLimit returns how many bytes of replies are kept for a client that does not read them.
// One value is always allowed.
func (s *Server) heldLimit() int { return max(maxHeld, s.cfg.MaxItem+2*peerBatchBytes) }

// versionLine begins with the version of memcached that has the same commands, because clients
// read three numbers from it.
func (s *Server) versionLine() string { return "1.6.45 leasecache " + s.cfg.Version }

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
