package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// errStopped is the cause of an end by Stop, which is not a failure.
var errStopped = errors.New("the node was stopped")

// releaseLimit is how long a clean stop waits for the release of its session. After that, other
// nodes wait until the session expires.
const releaseLimit = 2 * time.Second

// closeLimit is how long a node that ends waits for its disk.
const closeLimit = 10 * time.Second

// drainLimit is how long a clean stop hands over shards, if the context has no deadline.
const drainLimit = 10 * time.Second

// Stop ends the node cleanly: it moves its shards to other nodes, if there are any, while it
// still serves; then it stops serving, releases the session and transfers the leadership. Most
// of the context's time is for the moves. It returns when Run has returned, or the cause
// when the context ends.
func (n *Node) Stop(ctx context.Context) error {
	n.crashes.forget()
	n.mu.Lock()
	n.drainLocked(ctx)
	if !n.stopping {
		n.stopping = true
		close(n.stop)
	}
	runs := n.running
	n.running = true
	n.mu.Unlock()
	if !runs {
		n.end(errStopped)
		n.close()
		close(n.done)
	}
	select {
	case <-n.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Drain moves this node's shards to other nodes before a stop, while it serves. It returns when
// the node owns none, when no other node can take them, when most of the context's time has
// passed, or when the node ends. The node stays a member, and gets shards again after its next
// start.
func (n *Node) Drain(ctx context.Context) {
	n.crashes.forget()
	n.awaitResume(ctx)
	n.mu.Lock()
	n.drainLocked(ctx)
	runs := n.running
	n.mu.Unlock()
	if !runs {
		return
	}
	if n.HasDurable() { // only the agent can tell whether these are the last copies. It is late only in a starved process
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-n.drained:
	case <-n.ended:
	case <-ctx.Done():
	}
}

// drainLocked starts the drain once; mu is held.
func (n *Node) drainLocked(ctx context.Context) {
	if n.drainBy.IsZero() {
		n.drainBy = drainBy(ctx)
		close(n.drain)
	}
}

// drainBy returns the end of the moves, and leaves time for the rest of the stop.
func drainBy(ctx context.Context) time.Time {
	now := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		return now.Add(drainLimit)
	}
	left := deadline.Sub(now)
	return deadline.Add(-min(left/4, releaseLimit))
}

func (n *Node) drainUntil() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.drainBy
}

// end ends the node. Only the first cause counts; errStopped is not a failure.
func (n *Node) end(cause error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hasEnded {
		return
	}
	n.hasEnded, n.cause = true, cause
	close(n.ended)
}

func (n *Node) isEnded() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hasEnded
}

func (n *Node) err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if errors.Is(n.cause, errStopped) {
		return nil
	}
	return n.cause
}

// close ends what start began and waits for it, but not for a disk that hangs.
func (n *Node) close() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var ends raft.Future
		if n.raft != nil {
			n.leading.Wait()
			ends = n.raft.Shutdown()
		}
		if n.pool != nil { // before raft's goroutines end: some wait for a reply
			n.io.Disconnect()
		}
		_ = n.port.Close()
		if n.pool != nil {
			n.pool.Close()
		}
		if ends != nil {
			_ = ends.Error()
		}
		n.tasks.Wait()
		n.saveLastPhase()
		if n.disk != nil {
			_ = n.disk.Close()
		}
		_ = n.lock.Close()
	}()
	select {
	case <-done:
	case <-time.After(closeLimit):
	}
}

// release releases the session of a node that stops, and transfers the leadership, so that other nodes
// need not wait.
func (n *Node) release(release *control.Release, quiet control.Quiet) {
	if n.isEnded() {
		return
	}
	ctx, cancel := n.untilEnded()
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, releaseLimit)
	defer cancel()
	if release == nil || uint64(release.Session) != n.keptSession.Load() {
		n.releaseSession(ctx, release, quiet)
	}
	if n.cfg.LeaveOnStop {
		n.leave()
	}
	if ctx.Err() == nil && n.leads() && voters(raft.Configuration{Servers: n.servers()}) > 1 {
		if result, asked := n.transferLeadership(); asked {
			_ = raftio.Await(result, n.ended) // without a transfer there is an election
		}
	}
}

// releaseSession reports the quiet shards first: after the release, shards with notes are in doubt.
func (n *Node) releaseSession(ctx context.Context, release *control.Release, quiet control.Quiet) {
	agree := func(e control.Entry) error {
		_, err := n.agreeOn(ctx, e)
		if errors.Is(err, ErrNoLeader) {
			return ErrNoLeader // without the advice, which is for a node that runs on
		}
		return err
	}
	if len(quiet.Items) > 0 {
		if err := agree(quiet); err != nil {
			n.cfg.Logger.Warn("cannot report shards without writers; they will be in doubt", "error", err)
		}
	}
	if release != nil && ctx.Err() == nil {
		if err := agree(*release); err != nil {
			n.cfg.Logger.Warn("cannot release the session; other nodes wait until it expires", "error", err)
		}
	}
}
