package client

import (
	"context"
	"reflect"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/payback"
	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// These aliases are embedded, so that package hook finds its parts without an exported name.
type (
	hookHandle        = hook.Handle
	hookUpdateOptions = hook.UpdateOptions
)

// hooks implements hook.Client.
type hooks struct{ c *Client }

func (h hooks) Patience(ctx context.Context) time.Duration {
	if mustNotWait(ctx, h.c, "") {
		return 0
	}
	return h.c.o.MaxWait
}

func (h hooks) RequireRule(kind string) { h.c.followed.Store(kind, true) }

func (h hooks) Warnings() *warning.Log { return h.c.warnings }

func (h hooks) Checker() *deps.Checker { return h.c.checker }

func (h hooks) Policy() *admission.Policy { return &h.c.policy }

func (h hooks) Payback() *payback.Ledger { return &h.c.stats.payback }

func (h hooks) Memory() *local.Memory { return h.c.memory }

func (h hooks) Plain(name string) plain.Sender {
	h.c.hasStores.Store(true)
	return h.c.plain.Sender(name)
}

func (h hooks) Namespace() string { return h.c.o.Namespace }

func (h hooks) UsesTestCache() bool {
	cluster := h.c.router.LastCluster()
	return cluster != nil && strings.HasPrefix(cluster.ID, reserved.TestCluster)
}

func (h hooks) Share(value any) any {
	first, _ := h.c.shared.LoadOrStore(reflect.TypeOf(value), value)
	return first
}

func (h hooks) NewKind(name, statement string, coldLoads int64) (*deps.Kind, *admission.Kind) {
	h.c.stats.kinds.reports.Store(h.c.o.MapEvery >= 0)
	account := h.c.stats.kinds.declare(name, statement)
	return h.c.checker.NewKind(name), h.c.policy.NewKind(name, coldLoads, account)
}

func (h hooks) CountDirect(ctx context.Context, kind, cause string, began time.Time, err error) {
	e := ReadEvent{Result: ReadLoaded, Kind: kind, Keys: 1, Cause: MissCause(cause), Load: time.Since(began)}
	if err != nil {
		e.Result = ReadFailed
	} else if e.Cause == MissUnavailable {
		e.Result = ReadWithoutCache
	}
	h.c.countRead(ctx, &e, began)
}

func (h hooks) KeyResolver(create func(hook.Client) hook.KeyResolver) hook.KeyResolver {
	if h.c.resolver.Load() == nil {
		h.c.resolver.CompareAndSwap(nil, create(h))
	}
	return h.c.resolver.Load().(hook.KeyResolver)
}

// resolveKeys returns the context and all keys of an update, and adds the tags of typed caches to o.
func (c *Client) resolveKeys(ctx context.Context, keys []string, o *updateOptions) (context.Context, []string, error) {
	var names []hook.Name
	resolver, _ := c.resolver.Load().(hook.KeyResolver)
	if typed := hook.NamesOf(o.hookUpdateOptions); typed != nil {
		names, resolver = typed.All, hooks{c}.KeyResolver(typed.Create)
	}
	if resolver == nil {
		return ctx, keys, nil
	}
	ctx, keys, tags, err := resolver.Update(ctx, keys, names)
	if len(tags) > 0 {
		WithTags(tags...)(o)
	}
	return ctx, keys, err
}
