package server

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// withDisk gives a server little memory, and a tier in dir.
func withDisk(c *Config, dir *memdisk.Dir) {
	c.Memory, c.MaxItem = 2<<20, 32<<10
	c.Disk = disk.New(disk.Options{Dir: dir, Size: 16 << 20, Memory: 512 << 10, Logger: c.Logger})
}

func startTier(t *testing.T, s *Server) {
	_, err := s.Host().Load(nil, 0, false)
	require.NoError(t, err)
}

// evictAll stores other values, until those that were never read are in files.
func evictAll(s *Server) {
	value := make([]byte, 16<<10)
	for i := 0; s.cfg.Disk.Stats().WrittenBytes < 2<<20; i++ {
		key := fmt.Append(nil, "filler", i)
		_, _ = (&owner.Caller{Owner: s.owner}).Put(s.clock.Now(), shard.Hash(key), key, lease.Set, lease.Item{Value: value})
		for s.cfg.Disk.Busy() {
			time.Sleep(time.Millisecond)
		}
	}
}

// Each command replies the same, and has the same effect, whether its value is in memory or on disk: at its owner, and through
// another node. All are sent in one pipeline.
func TestCommandsOnValuesOnDisk(t *testing.T) {
	commands := []string{
		"get K", "gets K", "gat 100 K", "get K none K", "touch K 100", "add K 0 0 1\nx", "replace K 0 0 1\nx", "append K 0 0 1\nx",
		"prepend K 0 0 1 noreply\nx", "cas K 0 0 1 1\nx", "incr K 2", "decr K 2", "delete K", "set K 0 0 1\nx", "mg K v f k", "mg B b v k",
		"ms K 1\nx", "ms B 1 b MA\nx", "ms K 1 ME\nx", "md K", "md K I", "ma K v", "lg K v", "ld K", "ld K S100\nlg K v S", "lease-get K",
	}
	eachTransport(t, 2, func(t *testing.T, loops int) {
		var replies [2]string
		for onDisk := range 2 {
			nodes := startNodes(t, 2, loops, func(c *Config) { withDisk(c, new(memdisk.Dir)) })
			var sets, requests strings.Builder
			list := "get"
			for i, n := range nodes {
				startTier(t, n.Server)
				for j, key := range keysOf("k", i, 2, len(commands)) {
					fmt.Fprintf(&sets, "set %s 3 0 2\n%d\nset list%[1]s 0 0 2\n%d\n", key, 10+j)
					list += " list" + key
					requests.WriteString(strings.NewReplacer("K", key, "B", base64.StdEncoding.EncodeToString([]byte(key))).Replace(commands[j] + "\nget K\n"))
				}
			}
			p := dial(t, nodes[0].Server)
			p.exchange(sets.String())
			for _, n := range nodes[:2*onDisk] {
				evictAll(n.Server)
			}
			for line := range strings.Lines(p.exchange(requests.String() + list + "\n")) {
				replies[onDisk] += tokens.ReplaceAllString(strings.TrimSpace(line), "") + "\n"
			}
			hits := nodes[0].Snapshot().Values.DiskHits + nodes[1].Snapshot().Values.DiskHits
			require.EqualValues(t, onDisk*(4*len(commands)-8), hits, "delete, set, ms and ld need no value")
		}
		require.Equal(t, replies[0], replies[1])
	})
}

// While a read waits for the disk, its event loop serves others. The requests behind it are executed although their client has
// hung up.
func TestDiskReadHoldsUpOnlyItsConnection(t *testing.T) {
	eachTransport(t, 1, func(t *testing.T, loops int) {
		sockets, err := os.MkdirTemp("", "lc") // a short path
		require.NoError(t, err)
		defer os.RemoveAll(sockets)
		dir := new(memdisk.Dir)
		s := start(t, func(c *Config) {
			withDisk(c, dir)
			c.Loops, c.UnixSocket = loops, filepath.Join(sockets, "s")
		})
		startTier(t, s)
		p := dial(t, s)
		p.exchange("set k 0 0 1\n1\n")
		evictAll(s)
		p.exchange("set price 0 0 1\n1\n")
		reading := make(chan struct{})
		dir.Before(func(operation string) error {
			if operation == "read" {
				reading <- struct{}{}
				<-reading
			}
			return nil
		})
		nc, err := net.Dial("unix", s.cfg.UnixSocket)
		require.NoError(t, err)
		_, err = io.WriteString(nc, "incr k 1 noreply\r\ndelete price noreply\r\n")
		require.NoError(t, err)
		<-reading
		require.NoError(t, nc.Close())
		require.Equal(t, "HD\n", p.exchange("mg price\n"))
		close(reading)
		require.Eventually(t, func() bool { return p.exchange("mg price\n") == "EN\n" }, time.Minute, time.Millisecond)
		require.Equal(t, "VA 1\n2\n", p.exchange("mg k v\n"))
	})
}

// The owner replies to a forwarded get in parts, and does not read the rows of later parts for each of them.
func TestForwardedGetReadsFewRowsInVain(t *testing.T) {
	nodes := startNodes(t, 2, 0, func(c *Config) { withDisk(c, new(memdisk.Dir)) })
	s, keys := nodes[1].Server, keysOf("k", 1, 2, 20)
	startTier(t, s)
	p := dial(t, nodes[0].Server)
	for _, key := range keys {
		p.exchange(fmt.Sprintf("set %s 0 0 9000\n%9000d\n", key, 1))
	}
	evictAll(s)
	p.exchange("get " + strings.Join(keys, " ") + "\n")
	require.InDelta(t, len(keys), s.cfg.Disk.Stats().Reads, float64(len(keys)/2))
}
