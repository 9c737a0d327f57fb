package db

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/neterror"
	"github.com/leasecache/leasecache/server/admin/api"
)

// lookLimit ends a question for the sign on a dead connection. It leaves a driver time to give up on one host, and to try the next.
const lookLimit = 10 * time.Second

// watchSign names the sign of the database's history to all shards, until ctx ends. That heals the caches of programs without
// a fence. It runs beside the rounds of fences, whose long pauses after an outage must not delay it.
func watchSign(ctx context.Context, o *cli.Options, src *database.Source, every time.Duration, log *slog.Logger) {
	var known []cli.AdminPort
	for logged := ""; ctx.Err() == nil; _ = nap.Sleep(ctx, every) {
		changed, err := signRound(ctx, liveNode(ctx, o, &known), src)
		if changed > 0 {
			log.Warn("the database has failed over or crashed, so cached rows are loaded again", "shards", changed)
		}
		switch {
		case err == nil || ctx.Err() != nil:
			logged = ""
		case neterror.Text(err) != logged:
			logged = neterror.Text(err)
			log.Warn("cannot name the sign of the database's history; retrying", "error", logged)
		}
	}
}

var errSignRefused = errors.New("shards refuse it: programs reach two primaries, or the sign keeps changing")

// signRound returns the number of shards that have left another history.
func signRound(ctx context.Context, o *cli.Options, src *database.Source) (changed int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*lookLimit)
	defer cancel()
	nodes, err := signsOfNodes(ctx, o)
	if err != nil || len(nodes) == 0 {
		return 0, err
	}
	look, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	sign, err := src.Fence.History(look)
	if err != nil || sign == 0 {
		return 0, err
	}
	var failed []error
	for _, node := range nodes {
		named, err := node.name(ctx, src, sign)
		changed += named.Changed
		if named.Refused > 0 && failed == nil {
			err = errSignRefused
		}
		if err != nil {
			failed = append(failed, err)
		}
	}
	return changed, errors.Join(failed...)
}

// nodeSigns is a node with the signs of its shards.
type nodeSigns struct {
	*cli.Options
	api.Signs
}

// signsOfNodes asks each node for the signs of its shards. It leaves out the nodes that do not reply, which the rounds of fences
// report. It fails if one is too old: that node could not take over a shard with a sign, and would lose its values.
func signsOfNodes(ctx context.Context, o *cli.Options) (nodes []nodeSigns, _ error) {
	ports, _ := o.AdminPorts(ctx)
	for _, port := range ports {
		var node nodeSigns
		var err error
		if node.Options, err = o.At(port); err != nil {
			continue
		}
		switch _, err := node.RequestWithin(ctx, time.Second, http.MethodGet, api.PathSigns, nil, nil, &node.Signs); {
		case errors.Is(err, adminclient.ErrTooOld):
			return nil, err
		case err == nil:
			nodes = append(nodes, node)
		}
	}
	return nodes, nil
}

// name names the sign to the shards of a node. If that is news to one, it first checks that the database has the cluster's fence.
func (n *nodeSigns) name(ctx context.Context, src *database.Source, sign uint64) (named api.SignNamed, err error) {
	if isNew := len(n.Shards) > 1 || len(n.Shards) == 1 && n.Shards[sign] == 0; isNew {
		if err := src.Fence.Installed(ctx, n.Cluster, n.ShardCount); err != nil {
			return named, fmt.Errorf("the database does not confirm the fence: %w", err)
		}
	}
	_, err = n.Request(ctx, http.MethodPost, api.PathSigns, nil, api.SignRequest{Cluster: n.Cluster, Sign: sign}, &named)
	return named, err
}
