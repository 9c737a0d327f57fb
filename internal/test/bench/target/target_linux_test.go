package target

import (
	"context"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestMachine(t *testing.T) {
	busy, err := Busy(0)
	require.NoError(t, err)
	require.Positive(t, busy)
	available, err := Available()
	require.NoError(t, err)
	require.Positive(t, available)
	require.Contains(t, Machine(), ", Linux ")
}

// The clock of a process counts its work and not its sleep.
func TestCPUOfAProcess(t *testing.T) {
	before, err := CPU(os.Getpid())
	require.NoError(t, err)
	time.Sleep(50 * time.Millisecond)
	slept, err := CPU(os.Getpid())
	require.NoError(t, err)
	require.Less(t, slept-before, 50*time.Millisecond)
	require.Eventually(t, func() bool { // a busy machine may give this process little time
		for until := time.Now().Add(20 * time.Millisecond); time.Now().Before(until); {
		}
		worked, err := CPU(os.Getpid())
		return err == nil && worked-slept > 20*time.Millisecond
	}, time.Minute, time.Millisecond)
}

// Whatever of the rivals is installed can be started, asked and stopped.
func TestServersStartAndStop(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	leasecached := process.Binary(t, "leasecached")
	for f, path := range map[Family]string{Leasecached: leasecached, Memcached: "memcached", Redis: "redis-server"} {
		k, err := Find(f, path)
		if err != nil {
			require.NotEqual(t, Leasecached, f)
			t.Logf("%s is not installed here", f)
			continue
		}
		s, err := k.Start(context.Background(), Options{Memory: 64 << 20, Conns: 100})
		require.NoError(t, err)
		g, err := load.New(s.Addr, load.Workload{Dialect: k.Dialect(), Conns: 1, Keys: 10, Size: 10, Sets: 1, InTurn: true})
		require.NoError(t, err)
		_, err = g.RunKeys(10)
		require.NoError(t, err, s.Log())
		g.Close()
		n, err := s.Items()
		require.NoError(t, err)
		require.EqualValues(t, 10, n, k.Name)
		used, err := s.RSS()
		require.NoError(t, err)
		require.Greater(t, used, int64(1<<20))
		cpu, err := s.CPU()
		require.NoError(t, err)
		require.Positive(t, cpu)
		require.NoError(t, s.Stop())
		require.NoDirExists(t, s.dir)
		_, err = s.CPU()
		require.Error(t, err, "it is gone")
	}
}

// A port that the server has not bound, or not yet, is not free for other programs.
func TestPortsAreReserved(t *testing.T) {
	k, err := Find(Leasecached, process.Binary(t, "leasecached"))
	require.NoError(t, err)
	s, err := k.Start(t.Context(), Options{Memory: 64 << 20, Conns: 100}) // without notes, it does not listen on Peers
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Stop()) }()

	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	defer unix.Close(fd)
	peers := netip.MustParseAddrPort(s.Peers)
	require.ErrorIs(t, unix.Bind(fd, &unix.SockaddrInet4{Addr: peers.Addr().As4(), Port: int(peers.Port())}), unix.EADDRINUSE)
}

func TestFindAcceptsABlankInThePath(t *testing.T) {
	path := t.TempDir() + "/my server"
	require.NoError(t, os.Symlink(process.Binary(t, "leasecached"), path))
	k, err := Find(Leasecached, path)
	require.NoError(t, err)
	require.Equal(t, path, k.Path)
	require.Empty(t, k.Flags)
}

func TestValkeyHasItsOwnName(t *testing.T) {
	for says, name := range map[string]string{"Valkey server v=9.1.0": "Valkey 9.1.0", "Redis server v=7.0.15": "redis 7.0.15"} {
		path := t.TempDir() + "/redis-server"
		require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho "+says+" malloc=jemalloc-5.3.0\n"), 0o755))
		k, err := Find(Redis, path)
		require.NoError(t, err)
		require.Equal(t, name, k.Name)
	}
}

func TestProgramThatIsNoServer(t *testing.T) {
	_, err := Find(Memcached, "/does/not/exist -v")
	require.Error(t, err)
	k := &Kind{Name: "true", Path: "/bin/true"}
	_, err = k.Start(context.Background(), Options{Memory: 1 << 20})
	require.ErrorContains(t, err, "ended before it accepted connections")
}
