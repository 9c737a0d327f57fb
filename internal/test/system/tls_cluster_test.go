package system

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttls"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
)

// viaTLS makes a client with the files of a directory.
func viaTLS(t *testing.T, dir string) func(*client.Options) {
	dial, err := clienttls.FromDir(dir)
	require.NoError(t, err)
	return func(o *client.Options) { o.Dial = dial }
}

func requireLogs(t *testing.T, p *process.Process, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), text) }, patience, 5*time.Millisecond, text)
}

// TestChangeToTLS follows docs/operate/tls.md under traffic. The cluster begins with the leasecached that
// LEASECACHE_RELEASED names, if it is set.
func TestChangeToTLS(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	ca, db := process.NewCA(t), newSource(valueShards)
	plain := process.Options{Flags: []string{"--shards", strconv.Itoa(valueShards), "--session-ttl", longSession.String(), "--drain-timeout", "50s"}}
	plain.Program = os.Getenv("LEASECACHE_RELEASED")
	c := process.StartCluster(t, plain, plain, plain)
	c.AwaitEven()
	c.AwaitVoters()

	roll := func(mode string, options func(*client.Options)) *app {
		a := newApp(t, db, options, c.Listen(0), c.Listen(1), c.Listen(2))
		var done, failed atomic.Int64
		var traffic sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer traffic.Wait()
		defer stop()
		for _, key := range numbered("f", 6) {
			traffic.Go(func() {
				for ctx.Err() == nil {
					_, err := a.read(t.Context(), key)
					switch err = errors.Join(err, a.update(t.Context(), key)); {
					case errors.Is(err, errStale), errors.Is(err, client.ErrTLS):
						t.Error(err)
						return
					case err != nil:
						failed.Add(1)
					default:
						done.Add(1)
					}
				}
			})
		}
		for i, p := range c.Nodes {
			require.NoError(t, p.Stop())
			o := c.Options(i)
			o.Program, o.TLS, o.Env = "", ca, []string{"LEASECACHED_TLS_MODE=" + mode, "LEASECACHED_WARM_RESTART=0"} // values survive only by moving
			c.Start(i)
			c.AwaitEven()
			before := done.Load()
			require.Eventually(t, func() bool { return done.Load() > before+50 }, patience, time.Millisecond)
		}
		t.Logf("to %s: %d reads with updates, %d failed", mode, done.Load(), failed.Load())
		require.Less(t, failed.Load(), done.Load()/10)
		return a
	}
	roll("accept", nil)
	kept := storeValues(t, c.Nodes[0], numbered("k", 50))
	a := roll("require", viaTLS(t, ca.Admin))
	for _, key := range kept {
		v, err := a.Get(t.Context(), key, a.load)
		require.NoError(t, err)
		require.Equal(t, valueOf(key), string(v.Data))
	}
	require.NotContains(t, leasectl(t, c.Nodes[0], "intents", "--tls-dir", ca.Admin), "TLS", "it asks every node")
}

func TestTLSRefusals(t *testing.T) {
	t.Parallel()
	ca, foreign := process.NewCA(t), process.NewCA(t)
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--tls-client-certs", "require"}})

	t.Run("cluster port", func(t *testing.T) {
		for why, dir := range map[string]string{
			"expired at":           ca.Issue(certs.RoleNode, "old", -time.Minute),
			"an unknown authority": foreign.Node,
			"has the role client":  ca.Issue(certs.RoleClient, "ann", time.Hour),
			"has the role admin":   ca.Admin,
			"no certificate":       "",
		} {
			nc, err := tls.Dial("tcp", p.Peers, ca.Config(dir))
			require.NoError(t, err)
			_, err = io.ReadAll(nc)
			_ = nc.Close()
			require.ErrorContains(t, err, "bad certificate", why)
			requireLogs(t, p, why)
		}
	})

	t.Run("Go client", func(t *testing.T) {
		plain := process.Start(t, process.Options{Flags: []string{"--ephemeral"}})
		for _, tc := range []struct {
			why, addr string
			options   func(*client.Options)
		}{
			{"the server requires TLS", p.Listen, nil},
			{"the server requires TLS", p.Listen, func(o *client.Options) { o.Username = "ann" }},
			{"unknown authority", p.Listen, viaTLS(t, foreign.Admin)},
			{"valid client certificate", p.Listen, viaTLS(t, ca.Dir)},
			{"replied without TLS", plain.Listen, viaTLS(t, ca.Admin)},
		} {
			_, err := newApp(t, newSource(1), tc.options, tc.addr).read(t.Context(), "k")
			require.ErrorIs(t, err, client.ErrTLS, tc.why)
			require.ErrorContains(t, err, tc.why)
		}
	})
}

func TestTLSReload(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	ca := process.NewCA(t)
	p := process.Start(t, process.Options{TLS: ca})
	open, err := ca.Dial(p.Listen)
	require.NoError(t, err)
	defer open.Close()
	allPortsShow := func(host string) {
		config := ca.Config(ca.Admin)
		config.ServerName = host
		for _, addr := range []string{p.Listen, p.Admin, p.Peers} {
			nc, err := tls.Dial("tcp", addr, config)
			require.NoError(t, err)
			_ = nc.Close()
			nc, err = tls.Dial("tcp", addr, ca.Config(ca.Admin)) // to an IP address, so without a server name
			require.NoError(t, err)
			require.Contains(t, nc.ConnectionState().PeerCertificates[0].DNSNames, host)
			_ = nc.Close()
		}
	}
	require.NoError(t, os.WriteFile(certs.InDir(ca.Node).Key, []byte("-----BEGIN PRIV"), 0o600))
	require.NoError(t, p.Signal(syscall.SIGHUP))
	requireLogs(t, p, "keeping the previous ones")
	requireLogs(t, p, "read_again=nothing")
	allPortsShow("localhost")

	ca.Issue(certs.RoleNode, "node", time.Hour, "renewed.test")
	requireLogs(t, p, "reloaded the certificates")
	allPortsShow("renewed.test")
	require.Equal(t, []string{"MN"}, send(t, open, "mn\r\n", 1))
}

func TestTLSJoinToken(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	ca := process.NewCA(t)
	audit := filepath.Join(t.TempDir(), "audit")
	first := warmNode("--audit-log", audit)
	first.TLS = ca
	c := process.StartCluster(t, first)
	token := strings.TrimSpace(leasectl(t, c.Nodes[0], "ca", "token", ca.Dir, "--node", "n2=127.0.0.1"))
	secret := token[strings.LastIndex(token, "."):]
	key := filepath.Join(ca.Node, "ca.key")
	require.NoError(t, os.Rename(filepath.Join(ca.Dir, "ca.key"), key))

	second := warmNode("--tls-dir", filepath.Join(t.TempDir(), "tls"), "--log-level", "debug")
	second.TLS, second.Env = ca, []string{"LEASECACHED_JOIN_TOKEN=" + token}
	check, err := process.Spawn(t, process.Options{Env: second.Env, Flags: append([]string{"--check-config", "--join", c.Nodes[0].Peers}, second.Flags...)})
	require.NoError(t, err)
	requireExit(t, check, 0)
	c.Add(second)
	c.AwaitEven()
	requireLogs(t, c.Nodes[0], "issued a node certificate")
	awaitRecords(t, audit, "issued a node certificate")
	require.NotContains(t, check.Log()+c.Nodes[0].Log()+c.Nodes[1].Log(), secret)

	// Later starts do not use the token.
	require.NoError(t, os.Remove(key))
	require.NoError(t, c.Nodes[1].Stop())
	c.Start(1)
}

func TestTLSInPlaceOfMemcached(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	ca := process.NewCA(t)
	f := certs.InDir(ca.Node)
	for mode, served := range map[string]bool{"0": true, "2": false} {
		p, ports := startStandin(t, "-l", "127.0.0.1", "-p", "-1", "-Z", "-o", "ssl_chain_cert="+f.Cert+",ssl_key="+f.Key+",ssl_ca_cert="+f.CA+",ssl_verify_mode="+mode)
		addr := readPorts(t, ports, p, 1)[0]
		_, err := newApp(t, newSource(1), viaTLS(t, ca.Issue(certs.RoleClient, "ann", time.Hour)), addr).read(t.Context(), "k")
		require.NoError(t, err)
		_, err = newApp(t, newSource(1), viaTLS(t, ca.Dir), addr).read(t.Context(), "k")
		require.Equal(t, served, err == nil, "without a certificate: %v", err)
	}
}
