package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/wire"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	nodeCount  = 3
	sessionTTL = 2 * time.Second

	nodeOnSmallDisk = 1 // see crowdDisk
)

// transports has --io of each node. On Linux, auto means event loops.
var transports = [nodeCount]string{"goroutines", "auto", "goroutines"}

// cluster has the nodes. Workloads use only the addresses, which never change.
type cluster struct {
	lab           *netlab.Lab  // nil: the nodes are on loopback
	smallDisk     *netlab.Disk // the data directory of nodeOnSmallDisk; nil if none can be mounted
	nodes         *process.Cluster
	listen, admin [nodeCount]string
	asked         [nodeCount]*atomic.Bool // whether the current process was asked to end
	watchers      sync.WaitGroup
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

func (r *run) nodeOptions(i int) process.Options {
	o := process.Options{Program: r.server, Attributes: process.Detached(), Flags: []string{
		"--shards", fmt.Sprint(shards), "--session-ttl", sessionTTL.String(),
		"--memory", r.memory(), "--max-item-size", "32KiB", "--disk", process.DataDir(r), "--disk-size", "64MiB",
		"--disk-memory", "9700KiB", // it leaves a little over 2 MiB for values, so that the large rows overflow to disk
		"--io", transports[i],
		"--warm-restart", []string{"15m", "auto"}[i%2],
		// With more threads than cores, the kernel interrupts a node at any place while its other threads go on.
		"--threads", "8",
	}}
	if i == nodeOnSmallDisk && r.smallDisk != nil {
		o.DataDir = r.smallDisk.Dir
	}
	if r.lab != nil {
		at := r.lab.Addr(i)
		o.Flags = append(o.Flags, "--insecure", "--listen", at+":11211", "--admin", at+":11212", "--cluster", at+":11213")
		o.Under = r.lab.Under(i)
	}
	return o
}

func (r *run) startCluster() {
	var err error
	if r.lab, err = netlab.Try(r, nodeCount); err != nil {
		r.Logf("this run has no partitions, which need Linux, the command ip and root: %v", err)
	}
	if r.smallDisk, err = netlab.TryDisk(r, 128<<20); err != nil {
		r.Logf("this run has no small disk, which needs Linux and root: %v", err)
	}
	if r.logs != "" {
		r.must(os.MkdirAll(r.logs, 0o755))
	}
	// This runs after the processes were killed.
	r.Cleanup(r.watchers.Wait)
	r.nodes = process.StartCluster(r)
	for i := range nodeCount {
		r.nodes.Add(r.nodeOptions(i))
		r.listen[i], r.admin[i] = r.nodes.Listen(i), r.nodes.Admin(i)
		r.watchNode(i)
	}
	r.await(r.nodes.AwaitVoters)
	if r.selects(durableKeeper) {
		r.declare(api.DurableRequest{Prefixes: durablePrefixes})
	}
}

var panicked = regexp.MustCompile(`(?m)^.*(\bpanic\b|fatal error:|WARNING: DATA RACE)`)

// watchNode fails the run if the current process of a node panics, or ends without being asked.
func (r *run) watchNode(i int) {
	p, asked := r.nodes.Nodes[i], new(atomic.Bool)
	r.asked[i] = asked
	r.watchers.Go(func() {
		<-p.Ended()
		code, _ := p.Wait(process.StopTimeout) // it has ended
		log := p.TakeLog()
		r.keepLog(i, log)
		if err := judgeExit(code, log, asked.Load(), r.running()); err != nil {
			r.failf("%s %v", nodeName(i), err)
		} else if code != 0 && code != killedCode {
			r.figures.add("clean stops that reported an error", 1)
		}
	})
}

// killedCode is the exit code of a process that a signal has ended.
const killedCode = -1

// judgeExit returns an error unless a node may end like this. After the run, all nodes are killed.
func judgeExit(code int, log string, asked, running bool) error {
	const shown = 8 << 10
	if at := panicked.FindStringIndex(log); at != nil {
		return fmt.Errorf("panicked:\n%s", log[at[0]:min(len(log), at[0]+shown)])
	}
	end := log[max(0, len(log)-shown):]
	switch {
	case code == killedCode && (asked || !running):
		return nil
	case !asked:
		return fmt.Errorf("ended without being asked, with exit code %d:\n%s", code, end)
	case code == 0, code == 1: // 1: a clean stop found no leader, or had too little time
		return nil
	}
	return fmt.Errorf("ended with exit code %d:\n%s", code, end)
}

func (r *run) keepLog(i int, log string) {
	if r.logs == "" {
		return
	}
	f, err := os.OpenFile(filepath.Join(r.logs, nodeName(i)+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		_, err = f.WriteString(log)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		r.failf("cannot keep the log of %s: %v", nodeName(i), err)
	}
}

// stopNodes sends a signal to nodes, and waits until they have ended.
func (r *run) stopNodes(signal syscall.Signal, nodes ...int) {
	for _, i := range nodes {
		r.asked[i].Store(true)
		r.must(r.nodes.Nodes[i].Signal(signal))
	}
	for _, i := range nodes {
		p := r.nodes.Nodes[i]
		r.await(func() {
			_, err := p.Wait(process.StopTimeout)
			r.must(err)
		})
		r.timeline.fault("%s has ended", nodeName(i))
	}
}

// startNodes starts nodes that have ended, and waits until they are ready.
func (r *run) startNodes(nodes ...int) {
	for _, i := range nodes {
		r.timeline.fault("%s starts", nodeName(i))
		r.nodes.Spawn(i)
		r.watchNode(i)
	}
	for _, i := range nodes {
		r.await(func() { r.nodes.AwaitReady(i) })
	}
}

// awaitRecovery fails the run unless each node acknowledges an lt, which needs an owner for every shard.
func (r *run) awaitRecovery() {
	for i, addr := range r.listen {
		r.await(func() {
			conn := wire.Pipeline{Addr: addr, Timeout: 10 * time.Second}
			defer conn.Close()
			r.nodes.Await("the cluster recovers, and "+nodeName(i)+" acknowledges lt", func() error {
				if err := conn.Send([]byte("lt recovery\r\n")); err != nil {
					return err
				}
				reply, err := conn.Receive()
				if err == nil && reply.Code() != "HD" {
					err = errors.New(reply.String())
				}
				return err
			})
		})
	}
	r.timeline.fault("all shards are served")
}

// command sends a command of leasectl to a node. It returns nil if the node has confirmed it.
func (r *run) command(node int, path string, body any, limit time.Duration) error {
	text, err := json.Marshal(body)
	r.must(err)
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.admin[node]+path, bytes.NewReader(text))
	r.must(err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := adminClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, strings.Join(strings.Fields(string(reply)), " "))
	}
	return err
}

// adminClient ignores the proxy of the environment, which the default client would use for the addresses of a lab.
var adminClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * len(stormShards)}}
