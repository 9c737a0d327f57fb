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

// settings composes stats settings: memcached's names for settings that exist here, or
// that have only one possible value, then this server's own.
func (r *report) settings() {
	srv, cfg := r.srv, &r.srv.cfg
	r.stat("maxbytes", srv.memory.Load())
	r.stat("maxconns", int64(cfg.MaxConns))
	host, _, _ := net.SplitHostPort(cfg.Listen) // valid, as the server listens on it
	_, port, _ := net.SplitHostPort(srv.Addr().String())
	r.statText("tcpport", cmp.Or(port, "0"))
	r.stat("udpport", 0)
	r.statText("inter", orNull(host))
	r.stat("verbosity", 0) // the command has no effect
	r.stat("oldest", srv.oldest())
	r.statText("evictions", "on")
	r.statText("domain_socket", orNull(cfg.UnixSocket))
	r.statText("umask", strconv.FormatUint(uint64(cfg.UnixMode), 8)) // memcached's name for the permissions of the socket
	r.statText("shutdown_command", yesOrNo(cfg.AllowShutdown))
	r.stat("num_threads", int64(srv.threads()))
	r.stat("reqs_per_event", int64(cfg.Turn))
	r.statText("stat_key_prefix", string(stats.PrefixEnd))
	r.statText("detail_enabled", yesOrNo(srv.stats.Prefixes.On()))
	r.statText("cas_enabled", "yes")
	r.statText("binding_protocol", "ascii")
	r.statText("auth_enabled_sasl", "no")
	r.statText("auth_enabled_ascii", cmp.Or(cfg.AuthFile, yesOrNo(srv.users.Table().Required())))
	r.stat("item_size_max", int64(cfg.MaxItem))
	r.statText("maxconns_fast", "yes")
	r.statText("flush_enabled", yesOrNo(!cfg.Denied.Flush))
	r.statText("dump_enabled", yesOrNo(!cfg.Denied.Dump))
	r.statText("hash_algorithm", "xxh64")
	r.stat("idle_timeout", int64((cfg.IdleTimeout+time.Second-1)/time.Second))
	r.statText("track_sizes", "yes")
	r.stat("client_flags_size", 4)

	r.statText("node_id", cfg.Keeper.Node())
	r.statText("cluster_id", cfg.Keeper.Cluster())
	r.stat("shards", int64(cfg.Keeper.Shards()))
	r.stat("stall_timeout_ms", cfg.StallTimeout.Milliseconds())
	r.stat("lease_memory", cfg.Memory/leaseShareOf)
	r.stat("connection_memory", srv.budget.Limit())
	r.statText("lease_only", orNull(strings.Join(cfg.LeaseOnly, ",")))
	r.statText("write_intents", yesOrNo(cfg.Keeper.Intents() == nil))
}

// oldest returns memcached's "oldest": items stored before that second after the start are
// flushed; 0 for none.
func (s *Server) oldest() int64 {
	at := s.commands.FlushedAt()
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
