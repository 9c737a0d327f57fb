package experiment

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

// tlsCost measures each server that has TLS with it and without.
func tlsCost(ctx context.Context, b *Bench) {
	dir := must(os.MkdirTemp("", "leasecache-bench-"))
	b.ends = append(b.ends, func() error { return os.RemoveAll(dir) })
	const host = "127.0.0.1"
	node := filepath.Join(dir, "node")
	must(must(certs.NewAuthority(dir)).Issue(node, certs.Subject{Role: certs.RoleNode, Name: "node", Hosts: []string{host}}, 24*time.Hour))
	files := certs.InDir(node)
	config := must(certs.Files{CA: files.CA}.Client())
	config.ServerName = host

	var entries []entry
	add := func(label string, k *target.Kind, flags []string, w load.Workload) {
		e := entry{label: label, s: b.start(ctx, k, target.Options{Memory: 1024 * mib, Flags: flags}), w: b.with(w)}
		fill(e.s, e.w)
		entries = append(entries, e)
	}
	for _, k := range b.Kinds {
		if k.Family == target.Redis {
			continue
		}
		add(k.Name, k, nil, load.Workload{Conns: 50})
		if flags := tlsFlags(k, files); flags != nil {
			add(k.Name+", "+report.WithTLS, k, flags, load.Workload{Conns: 50, TLS: config})
		}
	}
	b.rounds(ctx, report.Get50, 0, b.Scale.FewRounds, b.Scale.ShortMeasure, entries)
	for i := range entries {
		entries[i].w.Depth = 16
	}
	b.rounds(ctx, report.Pipelined, 0, b.Scale.Rounds, b.Scale.Measure, entries)
}

// tlsFlags returns the flags that switch TLS on, or nil if the server was built without it.
func tlsFlags(k *target.Kind, f certs.Files) []string {
	flags := []string{"--tls-cert", f.Cert, "--tls-key", f.Key}
	if k.Family == target.Memcached {
		flags = []string{"--enable-ssl", "-o", "ssl_chain_cert=" + f.Cert + ",ssl_key=" + f.Key}
	}
	if help := must(exec.Command(k.Path, "--help").CombinedOutput()); !bytes.Contains(help, []byte(flags[0])) {
		return nil
	}
	return flags
}
