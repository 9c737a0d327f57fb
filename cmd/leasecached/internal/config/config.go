package config

import (
	"io"
	"io/fs"
	"log/slog"
	"strings"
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
	AdminProfiles    bool
	Health           string // host:port, or server.NoPort
	HealthPlaintext  bool
	Cluster          string // host:port
	Join             []string
	BootstrapExpect  int // number of nodes that form a cluster; 0: the one without Join
	Zone             string
	Advertise        string // host, or empty
	Insecure         bool
	AllowShutdown    bool
	AuthFile         string // path, or empty
	MaxConnections   int
	MaxPerAddress    int           // 0: no limit, or auto; see IsAuto
	HandshakeTimeout time.Duration // 0: never, or auto; see IsAuto
	OverloadDelay    time.Duration // 0: never
	RequestsPerEvent int
	IdleTimeout      time.Duration // 0: never
	StallTimeout     time.Duration
	LeaveOnStop      bool
	StopDelay        time.Duration
	DrainTimeout     time.Duration

	TLSDir, TLSCert, TLSKey, TLSCA string       // paths, or empty; see TLSFiles
	TLSMode                        string       // accept or require
	TLSClientCerts                 string       // optional or require
	JoinToken                      *certs.Token // nil for none

	Memory      int64 // bytes
	MaxItemSize int   // bytes
	LeaseOnly   []string
	Threads     int    // 0: one for each core, as far as Memory allows
	IO          string // auto, uring, epoll or goroutines

	Disk               string // directory, or empty
	DiskSize           int64  // bytes
	DiskMemory         int64  // bytes; 0: see TierMemory
	CopiedDurable      string
	AcceptOlderJournal bool
	WarmRestart        time.Duration // 0: never; see also IsAuto
	MoveRate           int64         // bytes a second; 0: moves carry no values

	// Set only by `leasecached memcached`; see package standin.
	Denied     server.Denied
	MoreListen []string  // host:port
	Trace      io.Writer // gets the requests and replies of clients; nil for none

	AuditLog  string // path, or empty
	LogLevel  slog.Level
	LogFormat string // text or json

	CheckConfig bool
	Version     bool

	sources []values // in the order of precedence
}

// Source returns where a setting was set, for messages: "--shards", "LEASECACHED_SHARDS",
// "shards in FILE, line 3"; "" for a default.
func (c *Config) Source(name string) string {
	g, _ := lookUp(c.sources, name)
	return g.where
}

// IsGiven reports whether a flag, a variable or the file sets the setting.
func (c *Config) IsGiven(name string) bool { return c.Source(name) != "" }

// IsAuto reports whether a setting whose default is auto has that value.
func (c *Config) IsAuto(name string) bool {
	g, given := lookUp(c.sources, name)
	return !given || strings.EqualFold(strings.TrimSpace(g.texts[0]), "auto")
}
