package server

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/transport"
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
	// IsOnlyNode says that the cluster has no other node at the start. The TCP ports then open only when this one is ready; see Serve.
	IsOnlyNode bool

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
	if c.IsOnlyNode {
		return transport.Bind(c.addresses(), c.UnixSocket, c.UnixMode)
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
		c.forwardTimeout = forward.DefaultTimeout
	}
	if c.Turn == 0 {
		c.Turn = 1000
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
}

// Denied are the commands that clients may not use, like memcached's options -F, -X and -W.
type Denied struct {
	Flush bool
	Dump  bool // all commands that list keys: lru_crawler metadump and mgdump, stats cachedump and detail
	Watch bool
}

// Check returns the errors with which New would reject the authentication file, and the memory for
// so many shards. It opens nothing else.
func Check(cfg Config, shards uint32) error {
	cfg.fill()
	_, users := access.Open(cfg.AuthFile, cfg.Access, cfg.Logger)
	_, limits := leaseLimits(cfg.Memory, shards)
	return errors.Join(users, limits)
}
