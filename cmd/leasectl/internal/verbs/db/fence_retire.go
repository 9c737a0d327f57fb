package db

import (
	"context"
	"fmt"
	"net/http"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/server/admin/api"
)

// retireOthers retires the clusters of --retire, and flushes the one that remains. The flush before each retirement drops the
// values that are old already: clients stop warning of them at the retirement. The flush after it drops those that the last
// writers have outdated. flushErr is the error of the last flush.
func (i *installation) retireOthers(ctx context.Context, o *cli.Options, src *database.Source) (flushErr, err error) {
	rows, _ := src.RowCounts(ctx) // Retire explains the error
	for _, old := range i.retired() {
		if rows[old] > 0 { // a mistyped id must not cost the cache
			_ = i.flush(ctx, o) // the second flush makes up for it
		}
		if err := src.Fence.Retire(ctx, old); err != nil {
			return nil, err
		}
		flushErr = i.flush(ctx, o)
	}
	return flushErr, nil
}

// flush flushes the cluster that is installed. With --cluster, --server may be a node of another one.
func (i *installation) flush(ctx context.Context, o *cli.Options) error {
	var owners api.Owners
	if _, err := o.Request(ctx, http.MethodGet, api.PathOwners, nil, nil, &owners); err != nil {
		return err
	}
	if owners.Cluster != i.cluster {
		return fmt.Errorf("%s is not a node of this cluster", o.Server)
	}
	var done api.Flushed
	if _, err := o.Command(ctx, api.PathFlush, api.FlushRequest{}, &done); err != nil {
		return err
	}
	if done.Shards == 0 {
		return o.Unconfirmed("flush")
	}
	return nil
}
