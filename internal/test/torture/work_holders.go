package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// A process with this variable, a holderOrder in JSON, keeps near copies. It answers each holderRequest on its standard input.
const holderVariable = "LEASECACHE_TORTURE_HOLDER"

type holderOrder struct {
	Nodes    []string
	Database string
}

type holderRequest struct {
	ID          int64
	CutOff      bool // the packets from the nodes are lost until the next read
	Starve      bool // other goroutines then keep its processors busy for a while
	Query, Spin bool // see queryReader
	Way         int  // of that query; see frontEnds
}

type holderReply struct {
	Value        []byte // nil after an error
	Hits, Copies int64  // since the last reply
}

// What happens to a holder while the row of its copy is written.
const (
	holderRuns    = "copies: of a holder that runs"
	holderPaused  = "copies: of a paused holder"
	holderCutOff  = "copies: of a holder that is cut off"
	holderStarved = "copies: of a starved holder"
	holderKilled  = "copies: of a killed holder"
)

// earlyReply counts those to raw requests. The typed client and the follower ask for them too.
const earlyReply = "copies: early replies to raw ld and lp"

// holder is such a process.
type holder struct {
	run      *run
	cmd      *exec.Cmd
	requests *json.Encoder
	replies  *json.Decoder
}

func (r *run) startHolder() *holder {
	order, err := json.Marshal(holderOrder{r.listen[:], r.postgres.DSN("postgres")})
	r.must(err)
	self, err := os.Executable()
	r.must(err)
	cmd := exec.CommandContext(r.ctx, self)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(os.Environ(), holderVariable+"="+string(order)), os.Stderr, process.Detached()
	in, err := cmd.StdinPipe()
	r.must(err)
	out, err := cmd.StdoutPipe()
	r.must(err)
	r.must(cmd.Start())
	return &holder{r, cmd, json.NewEncoder(in), json.NewDecoder(out)}
}

// read reports whether a copy has answered. A paused holder finds the request when it wakes.
func (h *holder) read(row *row, cutOff bool) bool {
	return h.ask(row, holderRequest{ID: row.id, CutOff: cutOff}).Copies > 0
}

func (h *holder) ask(row *row, request holderRequest) holderReply {
	rd := beginRead(row)
	var reply holderReply
	h.run.must(errors.Join(h.requests.Encode(request), h.cmd.Process.Signal(syscall.SIGCONT), h.replies.Decode(&reply)))
	if reply.Value != nil {
		h.run.check(rd, reply.Value, "a holder of copies")
	}
	return reply
}

// copyWriter lets a holder take a copy, writes the row, and lets the holder read it again.
func copyWriter(r *run, rng *rand.Rand) func() {
	var h *holder
	fates, done, conns := []string{holderRuns, holderPaused, holderCutOff}, 0, r.dialAll()
	return func() {
		if h == nil {
			h = r.startHolder()
		}
		f, a := pick(rng, r.intent, r.lease), pick(rng, r.apps...)
		t := target{rows: []*row{pick(rng, f.rows[f.tagged:]...)}}
		row := t.rows[0]
		h.read(row, false)
		if !h.read(row, false) {
			return
		}
		fate := fates[done%len(fates)]
		done++
		if done%10 == 0 {
			fate = holderKilled
			r.must(h.cmd.Process.Kill())
			_, h = h.cmd.Wait(), nil // it reports the kill
		} else if done%10 == 5 {
			fate = holderStarved
			h.ask(row, holderRequest{ID: row.id, Starve: true})
		} else if fate == holderPaused {
			r.must(h.cmd.Process.Signal(syscall.SIGSTOP))
		} else if fate == holderCutOff {
			h.read(row, true)
		}
		if rng.IntN(4) == 0 {
			r.move(rng.IntN(nodeCount), row.shard)
		}
		if f == r.intent {
			r.countWrite(updateKey, a.update(t, r.incrementing(r.fence, t.rows, updateKey)) == nil)
		} else {
			written, _ := increment(r.ctx, r.db, idsOf(t.rows)) // after an error there are none
			r.committed(written, fate)
			if rng.IntN(2) == 0 {
				pick(rng, conns...).invalidate(pick(rng, "ld", "lp"), row.key+" H", t.rows, "HD")
			} else if in := beginInvalidation(row); a.caches[f].Invalidate(r.ctx, row.id) == nil {
				in.acknowledged("Invalidate of a key with a copy")
			}
		}
		r.figures.add(fate, 1)
		if h != nil {
			h.read(row, fate == holderCutOff)
			r.sleep(time.Duration(rng.Int64N(int64(shard.NearWait))))
			h.read(row, false) // with a later lease
		}
	}
}

// lossyConn is a connection whose packets are lost while cut is set. As with TCP, they arrive after the cut.
type lossyConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for began := time.Now(); c.cut.Load() && time.Since(began) < time.Second; {
		time.Sleep(time.Millisecond)
	}
	return n, err
}

// holdCopies is the main function of a holder's process.
func holdCopies(text string) error {
	var order holderOrder
	if err := json.Unmarshal([]byte(text), &order); err != nil {
		return err
	}
	_, fence, err := openDatabase(order.Database)
	if err != nil {
		return err
	}
	var cut atomic.Bool
	o := clientOptions(order.Nodes, fence)
	o.RequestTimeout, o.Logger = 200*time.Millisecond, slog.New(slog.DiscardHandler)
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return lossyConn{nc, &cut}, err
	}
	c, err := client.New(o)
	if err != nil {
		return err
	}
	r := &run{fence: fence}
	addFamilies(&r.table)
	a := r.newApp(c, cache.Near())
	queries, err := newQueryReader(c, order.Database)
	if err != nil {
		return err
	}
	var before client.Stats
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var request holderRequest
		if in.Decode(&request) != nil {
			return nil // the run has ended
		}
		cut.Store(request.CutOff)
		var value []byte
		if row := r.table.byID[request.ID]; request.Query {
			value = queries.read(row, request.Way, request.Spin)
		} else {
			value, _ = a.caches[row.family].Get(context.Background(), row.id) // errors are expected during faults
		}
		now := c.Stats()
		if err := out.Encode(holderReply{value, int64(now.Hits - before.Hits), int64(now.CopyHits - before.CopyHits)}); err != nil {
			return err
		}
		before = now
		if request.Starve {
			starve()
		}
	}
}

// starve makes each goroutine of this process wait longer for its turn than a lease lasts.
func starve() {
	const others = 70
	runtime.GOMAXPROCS(1)
	end := time.Now().Add(3 * shard.NearWait)
	time.AfterFunc(time.Until(end), runtime.SetDefaultGOMAXPROCS)
	for range others {
		go func() {
			for time.Now().Before(end) {
				for began := time.Now(); time.Since(began) < time.Millisecond; {
				}
				runtime.Gosched()
			}
		}()
	}
}
