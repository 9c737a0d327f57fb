package main

import (
	"io"
	"io/fs"
	"log/slog"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/server"
)

// Config holds the parsed settings. settings.go has the meaning, default and bounds
// of each.
type Config struct {
	File string // path of --config; empty for none

	NodeID          string
	DataDir         string
	Ephemeral       bool
	VolatileIntents bool

	ClusterID  string // empty: use the id in the data directory, or make one
	Shards     uint32
	SessionTTL time.Duration

	Listen           string // host:port, or server.NoPort
	UnixSocket       string // path, or empty
	UnixMode         fs.FileMode
	Admin            string // host:port, or server.NoPort
	AdminLogin       bool
	Health           string // host:port, or server.NoPort
	HealthPlaintext  bool
	Cluster          string // host:port
	Join             []string
	BootstrapExpect  int    // number of nodes that form a cluster; 0: the one without Join
	Advertise        string // host, or empty
	Insecure         bool
	AllowShutdown    bool
	AuthFile         string // path, or empty
	MaxConnections   int
	MaxPerAddress    int           // see admission
	HandshakeTimeout time.Duration // see admission
	OverloadDelay    time.Duration // 0: never
	RequestsPerEvent int
	IdleTimeout      time.Duration // 0: never
	StallTimeout     time.Duration
	LeaveOnStop      bool
	StopDelay        time.Duration
	DrainTimeout     time.Duration

	TLSDir, TLSCert, TLSKey, TLSCA string       // paths, or empty; see tlsFiles
	TLSMode                        string       // accept or require
	TLSClientCerts                 string       // optional or require
	JoinToken                      *certs.Token // nil for none
	Certs                          *certs.Store // set by Run; nil without TLS

	Memory      int64 // bytes
	MaxItemSize int   // bytes
	LeaseOnly   []string
	Threads     int    // 0: one for each core
	IO          string // auto, uring, epoll or goroutines

	Disk        string        // directory, or empty
	DiskSize    int64         // bytes
	DiskMemory  int64         // bytes; 0: see diskMemory
	diskFiles   int           // how many files the tier may keep open
	WarmRestart time.Duration // 0: never
	MoveRate    int64         // bytes a second; 0: moves carry no values

	// Set by `leasecached memcached` only; see standin.go.
	Denied     server.Denied
	MoreListen []string     // host:port
	trace      io.Writer    // gets the requests and replies of clients; nil for none
	audit      *slog.Logger // of AuditLog, once it is open

	AuditLog  string // path, or empty
	LogLevel  slog.Level
	LogFormat string // text or json

	CheckConfig bool
	Version     bool

	sources []values // in the order of precedence
}

// source returns where a setting was set, for messages: "--shards", "LEASECACHED_SHARDS",
// "shards in FILE, line 3"; "" for a default.
func (c *Config) source(name string) string {
	g, _ := lookUp(c.sources, name)
	return g.where
}

func (c *Config) isGiven(name string) bool { return c.source(name) != "" }

// ifGiven returns value if the setting was set, and zero for a default: the settings of
// an existing cluster take precedence over defaults.
func ifGiven[T any](c *Config, name string, value T) (_ T) {
	if c.isGiven(name) {
		return value
	}
	return
}
