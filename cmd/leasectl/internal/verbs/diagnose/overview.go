package diagnose

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// overview returns the examined cluster, for top and doctor.
func overview(ctx context.Context, o *cli.Options) (*api.Overview, error) {
	var v api.Overview
	_, err := o.Request(ctx, http.MethodGet, api.PathOverview, nil, nil, &v)
	switch {
	case errors.Is(err, adminclient.ErrTooOld):
		return olderOverview(ctx, o)
	case err != nil:
		return nil, err
	case v.Node == "": // an empty object must not pass for a healthy cluster
		return nil, o.Unconfirmed("overview")
	}
	return &v, nil
}

// olderOverview builds an overview from the members and the leader, for a node whose release has no overview route.
func olderOverview(ctx context.Context, o *cli.Options) (*api.Overview, error) {
	var s api.Status
	if _, err := o.Request(ctx, http.MethodGet, api.PathStatus, nil, nil, &s); err != nil {
		return nil, err
	}
	members := api.Nodes{Nodes: []api.Node{{ID: s.Node, Shards: s.Shards.Total}}}
	if s.Leader != "" || s.NoLeader != "" {
		if _, err := o.Request(ctx, http.MethodGet, api.PathNodes, nil, nil, &members); err != nil {
			return nil, err
		}
	}
	v := &api.Overview{Node: s.Node, Cluster: s.Cluster, Time: time.Now(), Leader: s.Leader, NoLeader: s.NoLeader, HotKeys: []api.HotKey{}}
	for _, n := range slices.DeleteFunc(members.Nodes, func(n api.Node) bool { return n.Forgotten }) {
		v.Nodes = append(v.Nodes, api.Member{Node: n, Older: n.ID == s.Node})
		v.Shards += n.Shards
	}
	diagnosis.Examine(v)
	return v, nil
}
