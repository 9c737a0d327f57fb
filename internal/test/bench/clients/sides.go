package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/redis/rueidis"

	"github.com/leasecache/leasecache/client"
)

// sides are the clients, each with its own server.
type sides struct {
	ours       *client.Client
	rueidis    rueidis.Client
	gomemcache *memcache.Client

	// For the rows with servers of their own.
	dir        string // has leasecached and leasectl
	serverCore string
	servers    *sync.WaitGroup
	afterRow   []func() // runs in reverse order
}

// timeout only ends a client that hangs. On a busy machine, the shorter defaults would end the comparison.
const timeout = time.Minute

// connect starts the servers on one core, and moves this process to another.
func connect(ctx context.Context, servers *sync.WaitGroup, dir string) (*sides, error) {
	leasecached := filepath.Join(dir, "leasecached")
	theirCore, ownCore, err := twoCores()
	if err != nil {
		return nil, err
	}
	var addrs []string
	for _, command := range [][]string{
		{leasecached, "--listen", "127.0.0.1:$PORT", "--admin", "none", "--memory", "1GiB", "--ephemeral", "--log-level", "error"},
		{"valkey-server", "--bind", "127.0.0.1", "--port", "$PORT", "--save", "", "--loglevel", "warning",
			"--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru", "--logfile", os.DevNull},
		{"memcached", "-l", "127.0.0.1", "-p", "$PORT", "-t", "1", "-u", "nobody"},
	} {
		addr, _, err := startServer(ctx, servers, "taskset", append([]string{"-c", theirCore}, command...)...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", command[0], err)
		}
		addrs = append(addrs, addr)
	}
	if out, err := exec.Command("taskset", "-apc", ownCore, strconv.Itoa(os.Getpid())).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("taskset: %w: %s", err, out)
	}
	runtime.GOMAXPROCS(1)

	s := &sides{gomemcache: memcache.New(addrs[2]), dir: dir, serverCore: theirCore, servers: servers}
	s.gomemcache.Timeout = timeout
	if s.rueidis, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs[1:2], DisableCache: true}); err != nil {
		return nil, err
	}
	s.ours, err = client.New(client.Options{Addr: addrs[0], RequireCache: true, RequestTimeout: timeout, StallTimeout: timeout})
	return s, err
}

// twoCores returns the first and the last that this process may use.
func twoCores() (first, last string, _ error) {
	status, err := os.ReadFile("/proc/self/status")
	cores := regexp.MustCompile(`Cpus_allowed_list:\s*(\d+)\S*[-,](\d+)\n`).FindSubmatch(status)
	if cores == nil {
		return "", "", errors.Join(errCores, err)
	}
	return string(cores[1]), string(cores[2]), nil
}

var errCores = errors.New("this comparison needs Linux and two cores")

func (s *sides) endRow() {
	for _, end := range slices.Backward(s.afterRow) {
		end()
	}
	s.afterRow = nil
}

func (s *sides) close() {
	s.endRow()
	_ = s.ours.Close() // the servers end anyway
	s.rueidis.Close()
	_ = s.gomemcache.Close()
}
