package diagnose

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
	"github.com/leasecache/leasecache/server/admin/api"
)

// verifiedCache is a verify.Cache behind the admin port of one node. Reads on the client port would count as hits, and keep cold
// values from being evicted.
type verifiedCache struct {
	o         *cli.Options
	prefix    string
	noMetrics bool
	published verify.Report // what the node's metrics already have
}

// cluster returns the cluster's id. It does not retry, so a wrong address, a missing right or an old node shows at once.
func (c *verifiedCache) cluster(ctx context.Context) (string, error) {
	var status api.Status
	_, err := c.o.Request(ctx, http.MethodGet, api.PathStatus, nil, nil, &status)
	if err == nil {
		_, err = c.o.Request(ctx, http.MethodGet, api.PathPeek, nil, nil, &api.Peeked{})
	}
	return status.Cluster, err
}

// retry repeats a request for three times --timeout. By default that outlasts a move, a restart and the loss of an owner.
func (c *verifiedCache) retry(ctx context.Context, request func() ([]byte, error)) error {
	for deadline := time.Now().Add(3 * c.o.Timeout); ; time.Sleep(cli.PollInterval) {
		if _, err := request(); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (c *verifiedCache) get(ctx context.Context, path string, query url.Values, out any) error {
	return c.retry(ctx, func() ([]byte, error) { return c.o.Request(ctx, http.MethodGet, path, query, nil, out) })
}

// post tries once even after an interrupt, because an interrupt must neither lose a finding nor hide that a value was invalidated.
func (c *verifiedCache) post(ctx context.Context, path string, in, out any) error {
	return c.retry(ctx, func() ([]byte, error) { return c.o.Command(context.WithoutCancel(ctx), path, in, out) })
}

func (c *verifiedCache) Keys(ctx context.Context, cursor string) (*api.Keys, error) {
	page := &api.Keys{}
	return page, c.get(ctx, api.PathKeys, url.Values{"prefix": {c.prefix}, "cursor": {cursor}}, page)
}

func (c *verifiedCache) Peek(ctx context.Context, keys [][]byte) (values []*verify.Value, err error) {
	for len(keys) > 0 {
		var reply api.Peeked
		if err := c.get(ctx, api.PathPeek, url.Values{"key64": inBase64(keys)}, &reply); err != nil {
			return nil, err
		}
		if len(reply.Values) == 0 || len(reply.Values) > len(keys) {
			return nil, c.o.Unconfirmed("read")
		}
		for _, v := range reply.Values {
			values = append(values, peekedValue(v))
		}
		keys = keys[len(reply.Values):]
	}
	return values, nil
}

func peekedValue(v api.Get) *verify.Value {
	if !v.Found || v.Meta == nil || v.Meta.OfFormerHistory {
		return nil
	}
	value := &verify.Value{Data: v.Data, Flags: v.Meta.Flags, Version: uint64(v.Meta.Version), Age: time.Duration(v.Meta.AgeMS) * time.Millisecond}
	if len(v.Data) < v.Meta.Size {
		value.Err = fmt.Errorf("larger than %s", render.Size(api.MaxPeekValue))
	}
	return value
}

func (c *verifiedCache) Invalidate(ctx context.Context, keys [][]byte) error {
	var done api.Invalidated
	err := c.post(ctx, api.PathInvalidate, api.InvalidateRequest{Keys64: inBase64(keys)}, &done)
	if err == nil && len(done.Keys) != len(keys) {
		return c.o.Unconfirmed("invalidation")
	}
	return err
}

// publish adds what is new in a report to the node's metrics.
func (c *verifiedCache) publish(ctx context.Context, r verify.Report, finished bool) error {
	news := api.Verified{
		Same: uint64(r.Same - c.published.Same), Different: uint64(r.Different - c.published.Different),
		Skipped: uint64(r.Skipped - c.published.Skipped), Finished: finished,
	}
	if c.noMetrics || news == (api.Verified{}) {
		return nil
	}
	c.published = r
	return c.post(ctx, api.PathVerified, news, &api.Done{})
}

func inBase64(keys [][]byte) (texts []string) {
	for _, key := range keys {
		texts = append(texts, base64.StdEncoding.EncodeToString(key))
	}
	return texts
}
