package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// stallLimit is how long moves may make no progress. No move begins while a node is missing, so the limit is longer than any session.
const stallLimit = time.Minute

var (
	errStalled = fmt.Errorf("the moves have made no progress for %v", stallLimit)
	withMoves  = url.Values{"moves": {"1"}}
)

// progress follows planned moves.
type progress struct {
	fetch  func(context.Context, *api.Nodes) error
	out    io.Writer
	sender string // whose values count; "": those of all nodes

	last     map[string]api.Sent // by node
	sent     api.Sent            // since the first reading
	allBytes int64               // the same for all nodes: the sender's moves may have to wait for theirs
}

// newProgress counts from now on. Its lines go to standard error, so that standard output has only the result.
func newProgress(c *cobra.Command, o *cli.Options, sender string) *progress {
	p := &progress{out: c.ErrOrStderr(), sender: sender, last: make(map[string]api.Sent)}
	p.fetch = func(ctx context.Context, all *api.Nodes) error {
		_, err := o.Request(ctx, http.MethodGet, api.PathNodes, withMoves, nil, all)
		return err
	}
	_, _ = p.read(c.Context()) // after an error, it counts from the next reading
	return p
}

// read adds what the nodes have sent since the last reading. A node's counters fall when it restarts.
func (p *progress) read(ctx context.Context) (*api.Nodes, error) {
	var all api.Nodes
	if err := p.fetch(ctx, &all); err != nil {
		return nil, err
	}
	for _, n := range all.Nodes {
		if n.Moves == nil || n.Moves.Sent == nil {
			continue
		}
		now := *n.Moves.Sent
		if last, ok := p.last[n.ID]; ok && now.Bytes >= last.Bytes {
			p.allBytes += now.Bytes - last.Bytes
			if p.sender == "" || p.sender == n.ID {
				p.sent.Values += now.Values - last.Values
				p.sent.Bytes += now.Bytes - last.Bytes
			}
		}
		p.last[n.ID] = now
	}
	if all.Leader == "" { // the owners may be outdated
		return nil, errors.New("no leader: " + all.NoLeader)
	}
	return &all, nil
}

// total says what was sent, if a node has reported it.
func (p *progress) total() string {
	if len(p.last) == 0 {
		return "values not counted"
	}
	return fmt.Sprintf("%d values and %s sent", p.sent.Values, render.Size(p.sent.Bytes))
}

// follow prints a line a second until no shard is left. It gives up only after stallLimit without progress.
func (p *progress) follow(ctx context.Context, shardsLeft func(*api.Nodes) (int64, error)) error {
	var left, printedBytes int64
	printed, advanced := time.Now(), time.Now()
	for {
		select {
		case <-time.After(cli.PollInterval):
		case <-ctx.Done():
			return errors.New("interrupted; the shards continue to move")
		}
		leftBefore, bytesBefore := left, p.allBytes
		all, err := p.read(ctx)
		if err == nil {
			if left, err = shardsLeft(all); err != nil || left == 0 {
				return err
			}
		}
		if left != leftBefore || p.allBytes != bytesBefore {
			advanced = time.Now()
		}
		if time.Since(advanced) >= stallLimit {
			return fmt.Errorf("%w: %w", errStalled, cmp.Or(err, errors.New("see `leasectl nodes` and the logs of the nodes")))
		}
		if took := time.Since(printed); took >= time.Second && ctx.Err() == nil {
			line := fmt.Sprintf("shards left: %d; %s, %s/s", left, p.total(), render.Size(int64(float64(p.sent.Bytes-printedBytes)/took.Seconds())))
			if err != nil {
				line = "waiting: " + render.OneLine(err)
			}
			fmt.Fprintln(p.out, line)
			printed, printedBytes = time.Now(), p.sent.Bytes
		}
	}
}
