package peer

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/tcpdial"
)

// Config is common to a node's Listener, Pool, Exchange and DialRaft.
type Config struct {
	// Hello returns this node's current hello. Required.
	Hello func() Hello
	// CheckName returns an error if a string is not a valid id of a cluster, a node or a birth.
	// It is called for every hello that is sent or received, before the ids are logged or looked
	// up. It must refuse ids of more than 64 bytes, so that a hello fits its format. Required.
	CheckName func(id string) error
	// Known returns the birth under which a node is known here; nil: none is known.
	Known func(node string) (birth string, ok bool)
	// Removed reports whether a node with this data directory was removed from the cluster;
	// nil: none was.
	Removed func(node, birth string) bool
	// OnRemoved is called when a member of this node's cluster reports that this node was
	// removed; it must not block. May be nil.
	OnRemoved func(by Hello)
	// OnSuperseded is called when another node shows that the cluster was recovered without
	// this node; it must not block. May be nil.
	OnSuperseded func()
	// OnStranger is called when a node of another cluster, or of none, replies at the address of
	// a member; it must not block. May be nil.
	OnStranger func(member, addr string, there Hello)
	// BeforeRaft is called before the hello of a raft stream is answered. It blocks while this
	// node is about to enter the cluster. May be nil.
	BeforeRaft func()
	// Address returns the address of a node's cluster port. A Pool needs it.
	Address func(node string) (addr string, ok bool)
	// Dial makes connections; nil is TCP. The Listener's net.Listener must match it.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// TLS secures all connections; nil: none.
	TLS *certs.Nodes
	// MaxPayload is the longest payload of a frame that this node sends, 1 MiB + 64 KiB if 0.
	MaxPayload int
	// MaxReceived is the longest one that it accepts from a member, whose MaxPayload may be higher. It is MaxPayload if 0.
	MaxReceived int
	// Lanes is how many connections a Pool keeps to one node, 2 if 0.
	Lanes int
	// MaxCalls and MaxWaiting limit one lane: calls without a reply (4096 if 0, at most 65536)
	// and bytes that the kernel has not taken yet (if 0, 16 MiB or two frames).
	MaxCalls, MaxWaiting int
	// MaxConns is how many connections a Listener keeps, 4096 if 0.
	MaxConns int
	// Log receives refusals and lost connections; nil discards them.
	Log *slog.Logger

	times times
}

// times are not settings; tests make them shorter.
type times struct {
	dial      time.Duration // limit for connecting
	handshake time.Duration // limit for hellos and verdicts
	write     time.Duration // limit for writing 256 KiB
	ping      time.Duration // without data while a reply is due: send a ping
	silence   time.Duration // without data while a reply is due: close
	idle      time.Duration // without a call: close
	frame     time.Duration // without data within a frame: the listener closes
	backoff   time.Duration // pause after a first failure
	backoffTo time.Duration // longest pause
	tick      time.Duration // how often ping, silence, idle and frame are checked
}

func (cfg Config) withDefaults() Config {
	def := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	def(&cfg.MaxPayload, 1<<20+64<<10)
	def(&cfg.MaxReceived, cfg.MaxPayload)
	def(&cfg.Lanes, 2)
	def(&cfg.MaxCalls, 4096)
	cfg.MaxCalls = min(cfg.MaxCalls, maxSlots)
	def(&cfg.MaxWaiting, max(16<<20, 2*cfg.MaxPayload))
	def(&cfg.MaxConns, 4096)
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	late := func(v *time.Duration, d time.Duration) {
		if *v == 0 {
			*v = d
		}
	}
	t := &cfg.times
	late(&t.dial, 2*time.Second)
	late(&t.handshake, 5*time.Second)
	late(&t.write, 5*time.Second)
	late(&t.ping, time.Second)
	late(&t.silence, 3*time.Second)
	late(&t.idle, time.Minute)
	late(&t.frame, 30*time.Second)
	late(&t.backoff, 50*time.Millisecond)
	late(&t.backoffTo, time.Second)
	late(&t.tick, 250*time.Millisecond)
	return cfg
}

func (cfg *Config) dial(ctx context.Context, addr string) (net.Conn, error) {
	if cfg.TLS != nil {
		return cfg.TLS.Dial(ctx, addr, cfg.dialPlain)
	}
	return cfg.dialPlain(ctx, addr)
}

func (cfg *Config) dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	if cfg.Dial != nil {
		return cfg.Dial(ctx, addr)
	}
	return tcpdial.Dial(ctx, addr)
}

// connect dials and does the handshake.
func (cfg *Config) connect(ctx context.Context, addr string, stream byte, want string, of connID) (net.Conn, Hello, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.times.dial)
	defer cancel()
	nc, err := cfg.dial(ctx, addr)
	if err != nil {
		return nil, Hello{}, err
	}
	// The handshake has its own deadline; a context that ends sooner ends it sooner.
	done := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	theirs, err := dialHandshake(nc, cfg, stream, want, of)
	if !done() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		if want != "" && theirs.Node != "" && theirs.Cluster != cfg.Hello().Cluster && cfg.OnStranger != nil {
			cfg.OnStranger(want, addr, theirs)
		}
		return nil, theirs, err
	}
	return nc, theirs, nil
}
