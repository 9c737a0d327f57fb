package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
)

// followBound is shorter than most outages, so that proofs often end.
const followBound = 1500 * time.Millisecond

const followedTables = `tables = ["queried_*"]
by_index = ["queried_link"]
`

const followedRules = `rule = [
	{ key = "followed:{id:int}", from = [{ table = "item" }] },
	{ key = "followedtag:{id:int}", from = [{ table = "item", tag = "{followed_tag}" }] },
]`

// The workload with the follower, and its figures.
const (
	followedWriter = "writer in plain SQL"
	followedFills  = "fills of followed keys"
)

// follower is `leasectl follow run`. Only the lane of its faults uses it.
type follower struct {
	mapping string
	cmd     *exec.Cmd
}

func (r *run) hasFollower() bool { return r.selects(followedWriter) || r.selects(cachedQueries) }

func (r *run) followCommand(verb string, flags ...string) *exec.Cmd {
	args := []string{"follow", verb, r.follower.mapping, "--server", r.admin[0], "--postgres=" + r.postgres.DSN("postgres")}
	if r.mariaDB != nil {
		args[len(args)-1] = "--mysql=" + r.mariaDB.server.DSN("shop")
	}
	cmd := exec.Command(r.leasectl, append(args, flags...)...)
	cmd.SysProcAttr = process.Detached()
	return cmd
}

func (r *run) installFollower() {
	mapping := followedRules
	if r.followMariaDB {
		r.startMariaDB()
	} else {
		mapping = followedTables + mapping
		r.createQueriedTable()
	}
	for _, rows := range r.followedByTag.tags {
		_, err := r.db.ExecContext(r.ctx, "UPDATE item SET followed_tag = $1 WHERE id = ANY($2)", rows[0].tag, idsOf(rows))
		r.must(err)
	}
	r.follower.mapping = filepath.Join(process.DataDir(r), "mapping.toml")
	r.must(os.WriteFile(r.follower.mapping, []byte(mapping), 0o600))
	if out, err := r.followCommand("install").CombinedOutput(); err != nil {
		r.Fatalf("%v: %s", err, out)
	}
	r.startFollower()
}

func (r *run) startFollower() {
	cmd := r.followCommand("run", "--bound", followBound.String())
	var log process.Output
	cmd.Stderr = &log
	r.must(cmd.Start())
	r.follower.cmd = cmd
	r.tasks.Go(func() {
		defer context.AfterFunc(r.ctx, func() { _ = cmd.Process.Kill() })() // it may have ended
		if _ = cmd.Wait(); cmd.ProcessState.Exited() {
			r.failf("the follower has ended unasked: %s", &log)
		}
	})
}

// sqlWriter tells the cache nothing. Its version becomes the floor when the bound has passed.
func sqlWriter(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	return func() {
		f := pick(rng, r.followed, r.followedByTag)
		written, err := r.incrementFollowed(oneRow(rng, f).rows)
		r.committed(written, followedWriter)
		r.countWrite(followedWriter, err == nil)
		for id, version := range written {
			time.AfterFunc(followBound, func() { r.table.byID[id].raise(version, "the end of the bound") })
		}
		c, rows := pick(rng, conns...), f.rows[rng.IntN(f.count-7):][:8]
		c.get(rows)
		if leases := c.leaseGet(rows); len(leases) > 0 {
			c.fill(leases, r.loadLeased(leases))
			r.figures.add(followedFills, 1)
		}
		r.readSome(rng, f.rows)
		for id, version := range written { // as a reader without a lease, who has read the row before the change
			c.setLate(r.table.byID[id], version-1)
		}
	}
}

// setLate stores a version of a followed row with a plain command, which must only invalidate it.
func (c *rawConn) setLate(row *row, version int64) {
	value := row.value(version)
	if c.send(fmt.Appendf(nil, "ms %s %d\r\n%s\r\n", row.key, len(value), value)) {
		c.receive("NS")
	}
}

func (r *run) incrementFollowed(rows []*row) (versions, error) {
	if r.mariaDB != nil {
		return r.mariaDB.increment(r.ctx, rows)
	}
	return increment(r.ctx, r.db, idsOf(rows))
}

func killFollower(r *run, rng *rand.Rand) bool {
	r.timeline.fault("the follower is killed")
	r.must(r.follower.cmd.Process.Kill())
	r.sleep(between(rng, 0, 3*followBound))
	r.startFollower()
	return true
}

func pauseFollower(r *run, rng *rand.Rand) bool {
	r.timeline.fault("the follower is paused")
	r.must(r.follower.cmd.Process.Signal(syscall.SIGSTOP))
	r.sleep(between(rng, followBound*3/2, 3*followBound))
	r.must(r.follower.cmd.Process.Signal(syscall.SIGCONT))
	return true
}

// replaceFollower kills the follower at some step of its successor's start.
func replaceFollower(r *run, rng *rand.Rand) bool {
	r.timeline.fault("a second follower starts, and the first is killed")
	old := r.follower.cmd
	r.startFollower()
	r.sleep(between(rng, 0, followBound))
	r.must(old.Process.Kill())
	return true
}
