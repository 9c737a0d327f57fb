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

// kind determines how the value is written in a TOML file, and whether it may be repeated.
type kind int

const (
	quoted   kind = iota // a string in TOML
	bare                 // a number or a boolean
	repeated             // an array of strings; the flag is repeated, the variable separated by spaces
	secret               // like quoted, but never printed

	flagOnly        // not a setting, but a request to this one run
	flagAndVariable // --config, which cannot be set in the file that it names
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
			"name of this node; the data directory keeps the name from its first start; a node that joins without a name generates one",
			name(func(c *Config) *string { return &c.NodeID })},
		{"data-dir", "DIR", "./leasecached.data", quoted,
			"directory for the cluster's state, the durable values, and the values that a clean stop saves; " +
				"created if missing; only one process can use it at a time",
			path(func(c *Config) *string { return &c.DataDir })},
		{"ephemeral", "", "false", bare,
			"store nothing on disk: tokens do not survive a restart, and write intents are rejected",
			boolean(func(c *Config) *bool { return &c.Ephemeral })},
		{"volatile-intents", "", "false", bare,
			"with --ephemeral and --cluster-id: accept write intents although a restart loses them; a writer that crashes may then leave stale values in the cache",
			boolean(func(c *Config) *bool { return &c.VolatileIntents })},
	}},
	{"Cluster (stored when the data directory is created, and checked at later starts)", []setting{
		{"cluster-id", "ID", "", quoted,
			"id of the cluster, used in the shard map and in the fence rows; generated if not given",
			optional(name, func(c *Config) *string { return &c.ClusterID })},
		{"shards", "N", "1024", bare,
			"number of shards; the start fails if the cluster has a different number",
			number(func(c *Config) *uint32 { return &c.Shards }, 1, shard.MaxCount)},
		{"session-ttl", "DURATION", "3s", quoted,
			"how long a node may serve without renewing its session; ignored with a warning if the cluster has a different value",
			duration(func(c *Config) *time.Duration { return &c.SessionTTL }, time.Second, control.MaxTTL)},
	}},
	{"Network", []setting{
		{"listen", "ADDRESS", "127.0.0.1:11211", quoted,
			"address for clients; port 0 picks a free port and logs it; none disables the port, for use with --unix-socket",
			orNone(address, func(c *Config) *string { return &c.Listen })},
		{"unix-socket", "PATH", "", quoted,
			"also listen for clients on this Unix socket",
			optional(path, func(c *Config) *string { return &c.UnixSocket })},
		{"unix-mode", "MODE", "0700", quoted,
			"file mode of the Unix socket, in octal; clients need write permission to connect",
			mode(func(c *Config) *fs.FileMode { return &c.UnixMode })},
		{"admin", "ADDRESS", "127.0.0.1:11212", quoted,
			"address of the admin HTTP server, which serves health checks, metrics, the dashboard and the API for leasectl; none disables the port",
			orNone(address, func(c *Config) *string { return &c.Admin })},
		{"admin-login", "", "false", bare,
			"require a token or certificate for the admin API even while clients need no login, or with --insecure",
			boolean(func(c *Config) *bool { return &c.AdminLogin })},
		{"admin-profiles", "", "false", bare,
			"serve Go's profiles to administrators, at /debug/pprof/ on the admin port",
			boolean(func(c *Config) *bool { return &c.AdminProfiles })},
		{"health", "ADDRESS", "none", quoted,
			"address that serves only /healthz, /readyz and /metrics, without a login, such as 0.0.0.0:11214",
			orNone(address, func(c *Config) *string { return &c.Health })},
		{"health-plaintext", "", "false", bare,
			"serve plain HTTP on --health, even if other machines can reach it or the node requires TLS",
			boolean(func(c *Config) *bool { return &c.HealthPlaintext })},
		{"cluster", "ADDRESS", "127.0.0.1:11213", quoted,
			"address for other nodes; not used with --ephemeral",
			address(func(c *Config) *string { return &c.Cluster })},
		{"join", "ADDRESSES", "", repeated,
			"cluster addresses of nodes to join; used when the data directory is created; it can stay set for later starts",
			addresses(func(c *Config) *[]string { return &c.Join })},
		{"bootstrap-expect", "N", "0", bare,
			"form a new cluster once N nodes with empty data directories reach each other through --join; needed only if --join does not list them all, as with one name for all nodes; with 0, the nodes in --join form the cluster if this node is among them, and a node without --join forms its own",
			number(func(c *Config) *int { return &c.BootstrapExpect }, 0, 99)},
		{"advertise", "HOST", "", quoted,
			"host name or address that other nodes and clients use to reach this node; defaults to the host of --cluster",
			optional(reachable, func(c *Config) *string { return &c.Advertise })},
		{"zone", "NAME", "", quoted,
			"availability zone or rack of this node; if all nodes have one, and there are at least three, the votes are spread so that the cluster survives the loss of any zone",
			optional(name, func(c *Config) *string { return &c.Zone })},
		{"insecure", "", "false", bare,
			"allow other machines to connect without TLS, and to use the admin API without a login; clients must log in only if users are defined",
			boolean(func(c *Config) *bool { return &c.Insecure })},
		{"auth-file", "FILE", "", quoted,
			"require memcached's ASCII authentication; the file has up to 8 lines of the form user:password, and is reloaded on SIGHUP",
			optional(path, func(c *Config) *string { return &c.AuthFile })},
		{"allow-shutdown", "", "false", bare,
			"let clients stop the server with memcached's shutdown command, which acts like SIGTERM",
			boolean(func(c *Config) *bool { return &c.AllowShutdown })},
		{"max-connections", "N", "10000", bare,
			"maximum number of client connections; additional connections get an error and are closed",
			number(func(c *Config) *int { return &c.MaxConnections }, 1, 1<<20)},
		{"max-connections-per-address", "N", "auto", quoted,
			"maximum number of client connections from one IP address; 0 means no limit; auto means a quarter of --max-connections, or no limit on loopback and with --insecure",
			orAuto(number(func(c *Config) *int { return &c.MaxPerAddress }, 0, 1<<20))},
		{"handshake-timeout", "DURATION", "auto", quoted,
			"close client connections that have not finished the TLS handshake and the login within this time; 0 means never; auto means 5s if TLS is required, and never otherwise",
			orAuto(orZero(duration(func(c *Config) *time.Duration { return &c.HandshakeTimeout }, 100*time.Millisecond, time.Hour)))},
		{"overload-delay", "DURATION", "100ms", quoted,
			"shed load by rejecting reads when requests keep waiting this long for a thread; 0 means never",
			orZero(duration(func(c *Config) *time.Duration { return &c.OverloadDelay }, time.Millisecond, time.Minute))},
		{"requests-per-event", "N", "1000", bare,
			"maximum number of requests to execute for one connection before serving other connections",
			number(func(c *Config) *int { return &c.RequestsPerEvent }, 1, math.MaxInt32)},
		{"idle-timeout", "DURATION", "0s", quoted,
			"close connections that have been idle for this long and are not waiting for a reply; 0 means never",
			orZero(duration(func(c *Config) *time.Duration { return &c.IdleTimeout }, 100*time.Millisecond, 10000*time.Hour))},
		{"stall-timeout", "DURATION", "30s", quoted,
			"close connections that stall for this long while sending a request or reading replies",
			duration(func(c *Config) *time.Duration { return &c.StallTimeout }, 100*time.Millisecond, time.Hour)},
		{"leave-on-stop", "", "false", bare,
			"remove this node from its cluster on a clean stop, like leasectl forget; use it if the data directory does not survive a restart",
			boolean(func(c *Config) *bool { return &c.LeaveOnStop })},
		{"stop-delay", "DURATION", "2s", quoted,
			"how long a stopping node keeps serving after /readyz begins to fail, so that load balancers can stop sending clients; skipped if /readyz got no request in the last minute",
			duration(func(c *Config) *time.Duration { return &c.StopDelay }, 0, time.Hour)},
		{"drain-timeout", "DURATION", "10s", quoted,
			"time limit for a clean stop; in this time the node moves its shards, fails unfinished requests, " +
				"and waits until clients have read their replies",
			duration(func(c *Config) *time.Duration { return &c.DrainTimeout }, 0, time.Hour)},
	}},
	{"TLS (docs/operate/tls.md)", []setting{
		{"tls-dir", "DIR", "", quoted,
			"use TLS 1.3 on all ports, with ca.crt, tls.crt and tls.key in this directory; leasectl ca init creates these files; changed files are reloaded",
			optional(path, func(c *Config) *string { return &c.TLSDir })},
		{"tls-cert", "FILE", "", quoted,
			"certificate of this node, followed by its intermediate certificates; overrides tls.crt",
			optional(path, func(c *Config) *string { return &c.TLSCert })},
		{"tls-key", "FILE", "", quoted,
			"private key of the certificate; overrides tls.key",
			optional(path, func(c *Config) *string { return &c.TLSKey })},
		{"tls-ca", "FILE", "", quoted,
			"CA certificates for verifying nodes and clients; overrides ca.crt",
			optional(path, func(c *Config) *string { return &c.TLSCA })},
		{"tls-mode", "MODE", "require", quoted,
			"whether a node with a certificate insists on TLS: require or accept; accept also allows connections without TLS, for migrating a running cluster",
			oneOf(func(c *Config) *string { return &c.TLSMode }, "accept", "require")},
		{"tls-client-certs", "MODE", "optional", quoted,
			"whether clients must present a certificate: optional or require",
			oneOf(func(c *Config) *string { return &c.TLSClientCerts }, "optional", "require")},
		{"join-token", "TOKEN", "", secret,
			"token from leasectl ca token; if --tls-dir has no certificate yet, the node uses the token to request one from a node in --join; prefer the environment variable, because other users of the machine can see flags",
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
			"allow only lease holders to fill keys with this prefix; plain stores (set, add, cas, ...) get NOT_STORED",
			prefixes(func(c *Config) *[]string { return &c.LeaseOnly })},
		{"threads", "N", "0", bare,
			"number of cores to use, which is also the number of event loops; 0 means all cores, but beyond 8 only one for each 8 MiB of --memory",
			number(func(c *Config) *int { return &c.Threads }, 0, math.MaxInt16)},
		{"io", "KIND", "auto", quoted,
			"how connections are served: epoll (event loops), uring (event loops that read and write many connections with one system call, or epoll where the kernel does not allow that), goroutines (one for each connection), or auto: uring on Linux, goroutines elsewhere",
			oneOf(func(c *Config) *string { return &c.IO }, "auto", "uring", "epoll", "goroutines")},
	}},
	{"Disk tier, warm restarts and moves", []setting{
		{"disk", "DIR", "", quoted,
			"directory of the disk tier, which keeps values that are evicted from memory; created if missing; use a local SSD",
			optional(path, func(c *Config) *string { return &c.Disk })},
		{"disk-size", "SIZE", "0", quoted,
			"total size of the files in --disk, at least 16MiB",
			bytesOrZero(func(c *Config) *int64 { return &c.DiskSize }, disk.MinSize, disk.MaxSize)},
		{"disk-memory", "SIZE", "0", quoted,
			"part of --memory for the disk tier, at least 4MiB; the tier needs 25 to 35 bytes for each value on disk; 0 means a quarter of --memory",
			bytesOrZero(func(c *Config) *int64 { return &c.DiskMemory }, minDiskMemory, maxMemory)},
		{"warm-restart", "DURATION", "auto", quoted,
			"after a clean stop, keep all saved values if the node starts again within this time, " +
				"even those whose delete has failed meanwhile; " +
				"auto keeps only the followed keys and cached queries that were in memory, for 15m; " +
				"0 saves and loads nothing; durable values are always kept; " +
				"a node that cannot renew its session also keeps its values for this long",
			setWarmRestart},
		{"copied-durable-values", "ACTION", "auto", quoted,
			"what a start does if the durable values on the disk are a copy: load them, after a move of --data-dir, or drop them; " +
				"with auto, a single node refuses to start, and a member of a cluster drops them",
			oneOf(func(c *Config) *string { return &c.CopiedDurable }, "auto", "load", "drop")},
		{"accept-older-journal", "", "false", bare,
			"load the durable values even if their journal has lost changes that it had confirmed, so that deleted values return; " +
				"use it for one start, when the log of this node names it",
			boolean(func(c *Config) *bool { return &c.AcceptOlderJournal })},
		{"move-rate", "SIZE", "256MiB", quoted,
			"maximum bytes per second at which this node sends the values of moving shards, at least 1MiB; with 0, shards move without their values",
			bytesOrZero(func(c *Config) *int64 { return &c.MoveRate }, 1<<20, maxMemory)},
	}},
	{"Log", []setting{
		{"log-level", "LEVEL", "info", quoted,
			"lowest level to log: debug, info, warn, error",
			level(func(c *Config) *slog.Level { return &c.LogLevel })},
		{"audit-log", "FILE", "", quoted,
			"append denied requests and administrative actions to this file as JSON, instead of to the log",
			optional(path, func(c *Config) *string { return &c.AuditLog })},
		{"log-format", "FORMAT", "text", quoted,
			"format of the log on stderr: text or json",
			oneOf(func(c *Config) *string { return &c.LogFormat }, "text", "json")},
	}},
	{"Other", []setting{
		{"config", "FILE", "", flagAndVariable,
			"read settings from this TOML file; docs/reference/leasecached.toml shows every key",
			path(func(c *Config) *string { return &c.File })},
		{"check-config", "", "false", flagOnly,
			"check the settings, print the effective values with their sources, and exit; the exit code is 0 if a start would accept them, and 2 otherwise",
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

// settingByName returns the setting with a name, or nil.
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
