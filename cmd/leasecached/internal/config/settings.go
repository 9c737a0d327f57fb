package config

import (
	"io/fs"
	"log/slog"
	"math"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/control"
)

// setting is one row of the table below.
type setting struct {
	name string // of the flag and the key; see variable for the environment
	arg  string // placeholder in --help; "" for a boolean
	def  string // default, as a user would write it; "" for none
	kind kind
	help string // a sentence fragment without a capital
	set  setter
}

// kind decides how the value is written in a TOML file, and whether it may be repeated.
type kind int

const (
	quoted   kind = iota // a string in TOML
	bare                 // a number or a boolean
	repeated             // an array of strings; the flag is repeated, the variable separated by spaces
	secret               // like quoted, but never printed

	flagOnly        // not a setting, but a request to this one run
	flagAndVariable // names the file, so the file cannot contain it
)

// The name of a setting in each source; "" if it cannot be set there.

func (s *setting) flag() string { return "--" + s.name }

func (s *setting) variable() string {
	if s.kind == flagOnly {
		return ""
	}
	return variablePrefix + strings.ReplaceAll(strings.ToUpper(s.name), "-", "_")
}

func (s *setting) key() string {
	if s.kind == flagOnly || s.kind == flagAndVariable {
		return ""
	}
	return s.name
}

func (s *setting) inFile() bool { return s.key() != "" }

// group is a heading of --help and of the sample file.
type group struct {
	title    string
	settings []setting
}

const variablePrefix = "LEASECACHED_"

// Bounds of --memory and --max-item-size, in bytes.
const (
	MinMemory     = 1 << 20
	maxMemory     = 1 << 40
	MinItemSize   = 1 << 10
	ItemSizeLimit = 1 << 30
)

var groups = []group{
	{"Node", []setting{
		{"node-id", "NAME", consensus.FirstNode, quoted,
			"name of this node; a data directory keeps its first name; a node that joins without a name makes one",
			name(func(c *Config) *string { return &c.NodeID })},
		{"data-dir", "DIR", "./leasecached.data", quoted,
			"directory for epochs, notes and the values that a clean stop saves, created if missing; only one process can use it",
			path(func(c *Config) *string { return &c.DataDir })},
		{"ephemeral", "", "false", bare,
			"store nothing on disk: tokens do not survive a restart, and write intents are rejected",
			boolean(func(c *Config) *bool { return &c.Ephemeral })},
		{"volatile-intents", "", "false", bare,
			"with --ephemeral and --cluster-id: accept write intents although a restart loses them; a writer that crashes may then leave old values in the cache",
			boolean(func(c *Config) *bool { return &c.VolatileIntents })},
	}},
	{"Cluster (used when the data directory is created, compared at later starts)", []setting{
		{"cluster-id", "ID", "", quoted,
			"id in the shard map and in the fence rows; generated if not given",
			optional(name, func(c *Config) *string { return &c.ClusterID })},
		{"shards", "N", "1024", bare,
			"number of shards; it is an error if the cluster has a different number",
			number(func(c *Config) *uint32 { return &c.Shards }, 1, shard.MaxCount)},
		{"session-ttl", "DURATION", "3s", quoted,
			"how long a node may serve without renewing its session; ignored with a warning if the cluster has a different value",
			duration(func(c *Config) *time.Duration { return &c.SessionTTL }, time.Second, control.MaxTTL)},
	}},
	{"Network", []setting{
		{"listen", "ADDRESS", "127.0.0.1:11211", quoted,
			"address for clients; port 0 picks a free port and logs it; none opens no port, for use with --unix-socket",
			orNone(address, func(c *Config) *string { return &c.Listen })},
		{"unix-socket", "PATH", "", quoted,
			"also listen for clients on this Unix socket",
			optional(path, func(c *Config) *string { return &c.UnixSocket })},
		{"unix-mode", "MODE", "0700", quoted,
			"file mode of the Unix socket, in octal; clients need write permission to connect",
			mode(func(c *Config) *fs.FileMode { return &c.UnixMode })},
		{"admin", "ADDRESS", "127.0.0.1:11212", quoted,
			"address of the admin HTTP server: health, metrics, the dashboard, the API of leasectl; none opens no port",
			orNone(address, func(c *Config) *string { return &c.Admin })},
		{"admin-login", "", "false", bare,
			"the admin API needs a token or certificate also on loopback, and with --insecure",
			boolean(func(c *Config) *bool { return &c.AdminLogin })},
		{"health", "ADDRESS", "none", quoted,
			"address for /healthz, /readyz and /metrics alone, without a login, such as 0.0.0.0:11214",
			orNone(address, func(c *Config) *string { return &c.Health })},
		{"health-plaintext", "", "false", bare,
			"serve plain HTTP on --health, also beyond loopback and beside TLS",
			boolean(func(c *Config) *bool { return &c.HealthPlaintext })},
		{"cluster", "ADDRESS", "127.0.0.1:11213", quoted,
			"address for other nodes; not used with --ephemeral",
			address(func(c *Config) *string { return &c.Cluster })},
		{"join", "ADDRESSES", "", repeated,
			"cluster addresses of nodes to join; used when the data directory is created, harmless later",
			addresses(func(c *Config) *[]string { return &c.Join })},
		{"bootstrap-expect", "N", "0", bare,
			"form a new cluster once N nodes with empty data directories reach each other through --join; for nodes that all have the same command line. 0: the node without --join forms the cluster",
			number(func(c *Config) *int { return &c.BootstrapExpect }, 0, 99)},
		{"advertise", "HOST", "", quoted,
			"host name or address that other nodes and clients use to reach this node; the host of --cluster if not given",
			optional(reachable, func(c *Config) *string { return &c.Advertise })},
		{"insecure", "", "false", bare,
			"allow addresses that other machines can reach without TLS, and with an admin API that needs no login; clients log in only if there are users",
			boolean(func(c *Config) *bool { return &c.Insecure })},
		{"auth-file", "FILE", "", quoted,
			"require memcached's ASCII authentication; up to 8 lines user:password, reloaded on SIGHUP",
			optional(path, func(c *Config) *string { return &c.AuthFile })},
		{"allow-shutdown", "", "false", bare,
			"let clients stop the server with memcached's command shutdown, like SIGTERM",
			boolean(func(c *Config) *bool { return &c.AllowShutdown })},
		{"max-connections", "N", "10000", bare,
			"maximum number of client connections; further ones get an error and are closed",
			number(func(c *Config) *int { return &c.MaxConnections }, 1, 1<<20)},
		{"max-connections-per-address", "N", "auto", quoted,
			"maximum number of client connections from one IP address; 0 means no limit; auto is a quarter of --max-connections, and 0 on loopback or with --insecure",
			orAuto(number(func(c *Config) *int { return &c.MaxPerAddress }, 0, 1<<20))},
		{"handshake-timeout", "DURATION", "auto", quoted,
			"close client connections that have not finished TLS handshake and login in this time; 0 means never; auto is 5s if TLS is required, else 0",
			orAuto(orZero(duration(func(c *Config) *time.Duration { return &c.HandshakeTimeout }, 100*time.Millisecond, time.Hour)))},
		{"overload-delay", "DURATION", "100ms", quoted,
			"reject reads early once requests keep waiting this long for a thread; 0 means never",
			orZero(duration(func(c *Config) *time.Duration { return &c.OverloadDelay }, time.Millisecond, time.Minute))},
		{"requests-per-event", "N", "1000", bare,
			"requests of one connection that are executed before other connections get their turn",
			number(func(c *Config) *int { return &c.RequestsPerEvent }, 1, math.MaxInt32)},
		{"idle-timeout", "DURATION", "0s", quoted,
			"close connections that have been idle for this time and wait for no reply; 0 means never",
			orZero(duration(func(c *Config) *time.Duration { return &c.IdleTimeout }, 100*time.Millisecond, 10000*time.Hour))},
		{"stall-timeout", "DURATION", "30s", quoted,
			"close connections that stall for this time in the middle of a request, or do not read their replies",
			duration(func(c *Config) *time.Duration { return &c.StallTimeout }, 100*time.Millisecond, time.Hour)},
		{"leave-on-stop", "", "false", bare,
			"on a clean stop remove this node from its cluster, like leasectl forget; for data directories that do not survive a restart",
			boolean(func(c *Config) *bool { return &c.LeaveOnStop })},
		{"stop-delay", "DURATION", "2s", quoted,
			"how long a clean stop still serves while /readyz reports that it stops, so that load balancers send no more clients; skipped if nothing has asked /readyz in the last minute",
			duration(func(c *Config) *time.Duration { return &c.StopDelay }, 0, time.Hour)},
		{"drain-timeout", "DURATION", "10s", quoted,
			"how long a clean stop may take: it moves the shards, ends unfinished requests with an error, and waits until clients have read their replies",
			duration(func(c *Config) *time.Duration { return &c.DrainTimeout }, 0, time.Hour)},
	}},
	{"TLS (docs/operate/tls.md)", []setting{
		{"tls-dir", "DIR", "", quoted,
			"use TLS 1.3 on all ports, with ca.crt, tls.crt and tls.key in this directory; leasectl ca init makes them; changed files are reloaded",
			optional(path, func(c *Config) *string { return &c.TLSDir })},
		{"tls-cert", "FILE", "", quoted,
			"certificate of this node, then its intermediates, in place of tls.crt",
			optional(path, func(c *Config) *string { return &c.TLSCert })},
		{"tls-key", "FILE", "", quoted,
			"key of the certificate, in place of tls.key",
			optional(path, func(c *Config) *string { return &c.TLSKey })},
		{"tls-ca", "FILE", "", quoted,
			"authorities of the certificates of nodes and clients, in place of ca.crt",
			optional(path, func(c *Config) *string { return &c.TLSCA })},
		{"tls-mode", "MODE", "require", quoted,
			"with a certificate: require TLS, or accept connections with and without it, while a running cluster changes to TLS",
			oneOf(func(c *Config) *string { return &c.TLSMode }, "accept", "require")},
		{"tls-client-certs", "MODE", "optional", quoted,
			"whether clients must show a certificate: optional or require",
			oneOf(func(c *Config) *string { return &c.TLSClientCerts }, "optional", "require")},
		{"join-token", "TOKEN", "", secret,
			"if --tls-dir has no certificate yet, get one from a node of --join with this token of leasectl ca token; other users of the machine can see flags, so prefer the variable",
			setJoinToken},
	}},
	{"Cache", []setting{
		{"memory", "SIZE", "1GiB", quoted,
			"memory limit of the whole process: values, their index, leases and the program; allocated as needed",
			bytes(func(c *Config) *int64 { return &c.Memory }, MinMemory, maxMemory)},
		{"max-item-size", "SIZE", "1MiB", quoted,
			"maximum size of a value",
			bytes(func(c *Config) *int { return &c.MaxItemSize }, MinItemSize, ItemSizeLimit)},
		{"lease-only", "PREFIX", "", repeated,
			"reject plain stores (set, add, cas, ...) to keys with this prefix with NOT_STORED, so that only leases fill them",
			prefixes(func(c *Config) *[]string { return &c.LeaseOnly })},
		{"threads", "N", "0", bare,
			"number of cores to use, and of event loops; 0 means all cores",
			number(func(c *Config) *int { return &c.Threads }, 0, math.MaxInt16)},
		{"io", "KIND", "auto", quoted,
			"how connections are served: epoll (event loops), uring (event loops that read and write many connections with one system call, or epoll where the kernel does not allow that), goroutines (one for each connection), or auto: uring on Linux, goroutines elsewhere",
			oneOf(func(c *Config) *string { return &c.IO }, "auto", "uring", "epoll", "goroutines")},
	}},
	{"Values beyond memory", []setting{
		{"disk", "DIR", "", quoted,
			"directory of the disk tier, which keeps values that are evicted from memory; created if missing; for a local SSD",
			optional(path, func(c *Config) *string { return &c.Disk })},
		{"disk-size", "SIZE", "0", quoted,
			"size of the files in --disk, at least 16MiB",
			bytesOrZero(func(c *Config) *int64 { return &c.DiskSize }, disk.MinSize, disk.MaxSize)},
		{"disk-memory", "SIZE", "0", quoted,
			"part of --memory for the disk tier, at least 4MiB; it needs 25 to 35 bytes for each value on disk; 0 means a quarter",
			bytesOrZero(func(c *Config) *int64 { return &c.DiskMemory }, minDiskMemory, maxMemory)},
		{"warm-restart", "DURATION", "15m", quoted,
			"a clean stop saves the values that no other node takes in --data-dir, for a start within this time; 0 saves nothing",
			orZero(duration(func(c *Config) *time.Duration { return &c.WarmRestart }, time.Second, 1000*time.Hour))},
		{"move-rate", "SIZE", "256MiB", quoted,
			"bytes of values a second that this node sends with shards that move, at least 1MiB; with 0 they move without values",
			bytesOrZero(func(c *Config) *int64 { return &c.MoveRate }, 1<<20, maxMemory)},
	}},
	{"Log", []setting{
		{"log-level", "LEVEL", "info", quoted,
			"lowest level to log: debug, info, warn, error",
			level(func(c *Config) *slog.Level { return &c.LogLevel })},
		{"audit-log", "FILE", "", quoted,
			"append refusals and administrative acts to this file, as JSON, instead of logging them",
			optional(path, func(c *Config) *string { return &c.AuditLog })},
		{"log-format", "FORMAT", "text", quoted,
			"text or json, to stderr",
			oneOf(func(c *Config) *string { return &c.LogFormat }, "text", "json")},
	}},
	{"Other", []setting{
		{"config", "FILE", "", flagAndVariable,
			"read settings from this TOML file; docs/reference/leasecached.toml shows every key",
			path(func(c *Config) *string { return &c.File })},
		{"check-config", "", "false", flagOnly,
			"check the settings, print those in force with their sources, and exit: 0 if a start would accept them, else 2",
			boolean(func(c *Config) *bool { return &c.CheckConfig })},
		{"version", "", "false", flagOnly,
			"print the version and exit",
			boolean(func(c *Config) *bool { return &c.Version })},
	}},
}

// allSettings iterates over the settings, in the order of the table.
func allSettings(yield func(*setting) bool) {
	for _, g := range groups {
		for i := range g.settings {
			if !yield(&g.settings[i]) {
				return
			}
		}
	}
}

// settingByName returns nil for an unknown name.
func settingByName(name string) *setting {
	for s := range allSettings {
		if s.name == name {
			return s
		}
	}
	return nil
}

// IsSetting reports whether leasecached has a flag of this name, which is given without dashes.
func IsSetting(name string) bool { return settingByName(name) != nil }
