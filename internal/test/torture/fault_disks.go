package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

const rejectedInvalidations = "invalidations that suspended nodes rejected"

// delaySyncs makes each sync of some nodes take longer, until the function that it returns is called.
func (r *run) delaySyncs(by time.Duration, nodes ...int) (end func()) {
	var tracers []*exec.Cmd
	for _, i := range nodes {
		r.timeline.fault("each sync of %s takes %v", nodeName(i), by)
		cmd := exec.CommandContext(r.ctx, "strace", "-f", "-qq", "-o", os.DevNull, "-p", fmt.Sprint(r.nodes.Nodes[i].PID()),
			"-e", "trace=fsync,fdatasync", "-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", by.Microseconds()))
		cmd.SysProcAttr = process.Detached()
		r.must(cmd.Start())
		tracers = append(tracers, cmd)
	}
	return func() {
		for _, cmd := range tracers {
			_ = cmd.Process.Signal(syscall.SIGTERM) // Wait shows whether it had ended
		}
		for _, cmd := range tracers {
			if err := cmd.Wait(); cmd.ProcessState.ExitCode() > 0 {
				r.Fatalf("strace cannot delay the syncs: %v", err)
			}
		}
		r.timeline.fault("the disks are quick again")
	}
}

func canDelaySyncs() bool {
	_, err := exec.LookPath("strace")
	return err == nil && os.Geteuid() == 0
}

func slowDisks(r *run, rng *rand.Rand) bool {
	end := r.delaySyncs(pick[time.Duration](rng, 30, 150, 600)*time.Millisecond, rng.Perm(nodeCount)[:pick(rng, 1, nodeCount)]...)
	r.sleep(sessionTTL + outage(rng))
	end()
	r.awaitRecovery()
	return true
}

// crowdDisk lets another program take nearly all space on the disk of one node, for long enough that the
// journal notices. Depending on what is left, the journal is compacted at once, refuses new values, or
// refuses all writes. The node then hands its shards over.
func crowdDisk(r *run, rng *rand.Rand) bool {
	if r.durable.removed {
		return true // there is no journal
	}
	left := pick[int64](rng, 4, 10, 17)
	r.timeline.fault("only %d MiB are free on the disk of %s", left, nodeName(nodeOnSmallDisk))
	r.smallDisk.Fill(left << 20)
	r.sleep(6 * time.Second)
	r.smallDisk.Free()
	r.timeline.fault("that space is free again")
	r.awaitRecovery()
	return true
}

// stallDisks stops the log for several sessions. Meanwhile rows change, and their invalidations are rejected and never repeated.
func stallDisks(r *run, rng *rand.Rand) bool {
	conns, rows := r.dialAll(), r.rejected.rows
	conns[0].readThrough(rows)
	end := r.delaySyncs(time.Hour, rng.Perm(nodeCount)...)
	r.sleep(2*sessionTTL + outage(rng))
	written, _ := increment(r.ctx, r.db, idsOf(rows)) // after an error the oracle learns nothing
	r.committed(written, "a writer during a stall")
	in := beginInvalidation(rows...)
	rejected := !slices.ContainsFunc(r.nodes.Nodes, mayHaveSession) && !slices.ContainsFunc(conns, func(c *rawConn) bool { return !c.tryToDelete(rows) })
	if rejected {
		in.acknowledged("a delete that every node has rejected")
		r.figures.add(rejectedInvalidations, int64(len(rows)))
	}
	end()
	r.awaitRecovery()
	conns[0].get(rows)
	return rejected
}

func mayHaveSession(p *process.Process) bool {
	resp, err := adminClient.Get(p.URL(api.PathStatus))
	if err != nil {
		return true
	}
	defer resp.Body.Close()
	var status api.Status
	return resp.StatusCode != http.StatusOK || json.NewDecoder(resp.Body).Decode(&status) != nil || status.SessionMS > 0
}

// tryToDelete reports whether the node has replied to a delete of each row.
func (c *rawConn) tryToDelete(rows []*row) bool {
	var requests []byte
	for _, row := range rows {
		requests = fmt.Appendf(requests, "delete %s\r\n", row.key)
	}
	replied := c.send(requests)
	for i := 0; replied && i < len(rows); i++ {
		_, replied = c.receive("DELETED", "NOT_FOUND")
	}
	return replied
}
