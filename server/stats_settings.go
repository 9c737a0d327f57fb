package server

import (
	"cmp"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// statsSettings executes stats settings: memcached's names for settings that exist here, or
// that have only one possible value, then this server's own.
func (e *executor) statsSettings() {
	srv, cfg := e.srv, &e.srv.cfg
	e.stat("maxbytes", srv.memory.Load())
	e.stat("maxconns", int64(cfg.MaxConns))
	host, _, _ := net.SplitHostPort(cfg.Listen) // valid, as the server listens on it
	_, port, _ := net.SplitHostPort(srv.Addr().String())
	e.statText("tcpport", cmp.Or(port, "0"))
	e.stat("udpport", 0)
	e.statText("inter", orNull(host))
	e.stat("verbosity", 0) // the command has no effect
	e.stat("oldest", srv.oldest())
	e.statText("evictions", "on")
	e.statText("domain_socket", orNull(cfg.UnixSocket))
	e.statText("umask", strconv.FormatUint(uint64(cfg.UnixMode), 8)) // memcached's name for the permissions of the socket
	e.statText("shutdown_command", yesOrNo(cfg.AllowShutdown))
	e.stat("num_threads", int64(srv.threads()))
	e.stat("reqs_per_event", int64(cfg.Turn))
	e.statText("stat_key_prefix", string(stats.PrefixEnd))
	e.statText("detail_enabled", yesOrNo(srv.stats.Prefixes.On()))
	e.statText("cas_enabled", "yes")
	e.statText("binding_protocol", "ascii")
	e.statText("auth_enabled_sasl", "no")
	e.statText("auth_enabled_ascii", cmp.Or(cfg.AuthFile, yesOrNo(srv.users.Table().Required())))
	e.stat("item_size_max", int64(cfg.MaxItem))
	e.statText("maxconns_fast", "yes")
	e.statText("flush_enabled", yesOrNo(!cfg.Denied.Flush))
	e.statText("dump_enabled", yesOrNo(!cfg.Denied.Dump))
	e.statText("hash_algorithm", "xxh64")
	e.stat("idle_timeout", int64((cfg.IdleTimeout+time.Second-1)/time.Second))
	e.statText("track_sizes", "yes")
	e.stat("client_flags_size", 4)

	e.statText("node_id", cfg.Keeper.Node())
	e.statText("cluster_id", cfg.Keeper.Cluster())
	e.stat("shards", int64(cfg.Keeper.Shards()))
	e.stat("stall_timeout_ms", cfg.StallTimeout.Milliseconds())
	e.stat("lease_memory", cfg.Memory/leaseShareOf)
	e.stat("connection_memory", srv.budget.Limit())
	e.statText("lease_only", orNull(strings.Join(cfg.LeaseOnly, ",")))
	e.statText("write_intents", yesOrNo(cfg.Keeper.Intents() == nil))
}

// oldest returns memcached's "oldest": items stored before that second after the start are
// flushed; 0 for none.
func (s *Server) oldest() int64 {
	at := s.flushedAt.Load()
	if at == 0 {
		return 0
	}
	return max(1, (at-s.started)/clock.Second)
}

func yesOrNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// orNull returns NULL, as memcached does, for a text that is not set.
func orNull(text string) string {
	if text == "" {
		return "NULL"
	}
	return text
}
