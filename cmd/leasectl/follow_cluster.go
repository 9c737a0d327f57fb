package main

import (
	"context"
	"errors"
	"net/http"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/server/admin/api"
)

// followedCluster is the cache of a follower.
type followedCluster struct {
	*client.Client // of the present session
	options        *options
	addr           string // --addr
}

func (f *followedCluster) connect(ctx context.Context) (follow.Cache, error) {
	var status api.Status
	if _, err := f.options.Request(ctx, http.MethodGet, api.PathStatus, nil, nil, &status); err != nil {
		return nil, refusedByNode(err)
	}
	with, err := f.options.clientOptions(f.addr, status.Listen)
	if err == nil {
		f.Client, err = client.New(with)
	}
	if err != nil {
		return nil, follow.Refusal{Err: err}
	}
	return f, nil
}

// refusedByNode marks the errors of the admin port that a retry does not cure.
func refusedByNode(err error) error {
	if e, ok := errors.AsType[*adminclient.StatusError](err); ok && e.Status < http.StatusInternalServerError || errors.Is(err, adminclient.ErrTooOld) {
		return follow.Refusal{Err: err}
	}
	return err
}

func (f *followedCluster) Flush(ctx context.Context, _ []string) error {
	_, err := f.options.Command(ctx, api.PathFlush, api.FlushRequest{}, new(api.Flushed))
	return refusedByNode(err)
}
