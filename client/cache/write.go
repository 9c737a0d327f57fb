package cache

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/protocol"
)

// Update changes a row in the database, so that no reader ever gets a value older than the committed one. Make write
// with sqlfence.Fence.Write. An INSERT and a DELETE are updates, too. The errors are those of [client.Client.Update],
// and ErrNotFound if write returns sql.ErrNoRows.
//
// The options Also and Tag name further values that the write changes. A write that fails drops the values too,
// unless it has the option client.RestoreAssumingAtomicWrite.
func (c *Cache[K, V]) Update(ctx context.Context, id K, write client.WriteFunc, options ...client.UpdateOption) error {
	return c.update(ctx, c.name([]K{id}, nil), write, options)
}

// UpdateTag is Update for all values with a tag, whatever their kind: for a statement that changes many rows. A missing row has no
// tags, so the write must announce new rows.
func (c *Cache[K, V]) UpdateTag(ctx context.Context, tag string, write client.WriteFunc, options ...client.UpdateOption) error {
	return c.update(ctx, c.name(nil, []string{tag}), write, options)
}

func (c *Cache[K, V]) update(ctx context.Context, n *name, write client.WriteFunc, options []client.UpdateOption) error {
	if n.err != nil {
		return n.err
	}
	n.leads = true
	return ofMissing(c.client.Update(ctx, nil, write, append([]client.UpdateOption{n.option()}, options...)...))
}

// Also is an option of Update, of this cache or another, for further values that the write changes:
//
//	err = products.Tenant("acme").Update(ctx, 7, write, stock.Also(7), lists.Also("office"))
//
// In a tenant's update, a cache without a tenant names both its own values and that tenant's. So do Tag and Announce.
func (c *Cache[K, V]) Also(ids ...K) client.UpdateOption { return c.name(ids, nil).option() }

// Tag is Also for all values with a tag, whatever their kind. If a product moves to another category, name the tags of both. Tags
// lock a row of the fence for each shard, so they are for rare writes.
func (c *Cache[K, V]) Tag(tags ...string) client.UpdateOption {
	return c.name(nil, tags).option()
}

// Announce is Also for ids that are known only inside the transaction, such as that of a new row. ctx is that of the write
// function. See [client.Announce] for its cost and errors.
func (c *Cache[K, V]) Announce(ctx context.Context, ids ...K) error {
	u := updateOf(ctx)
	if u == nil {
		return errors.New("leasecache: ids were announced outside of an update of their client")
	}
	keys, _, err := u.spell(c.name(ids, nil))
	if err != nil {
		return err
	}
	return hook.Of(c.client).Announce(ctx, keys)
}

// Invalidate drops values. A writer that does not use Update calls it after its commit. If it fails, or ctx has ended, the
// client repeats it in the background; see [client.Client.Invalidate].
//
// Inside a write function it comes too early, so Update repeats it after the commit. Prefer Announce there, which leaves no old
// value between the commit and that repetition, or after a crash.
func (c *Cache[K, V]) Invalidate(ctx context.Context, ids ...K) error {
	if c.err != nil {
		return c.err
	}
	keys, _, wrong := (&update{s: resolverOf(c.client)}).spell(c.name(ids, nil))
	how := hook.Invalidation{Verb: protocol.VerbLD, StaleFor: c.stale}
	return errors.Join(wrong, hook.Of(c.client).Invalidate(ctx, how, keys...))
}

// InvalidateTag drops all values with a tag, whatever their kind. See [client.Client.InvalidateTag] for retries. After an error, the
// client remembers up to 65,536 tags and flushes, as it does keys. Inside a write function, it is repeated as Invalidate is.
func (c *Cache[K, V]) InvalidateTag(ctx context.Context, tag string) error {
	if c.err != nil {
		return c.err
	}
	_, tags, wrong := (&update{s: resolverOf(c.client)}).spell(c.name(nil, []string{tag}))
	return cmp.Or(hook.Of(c.client).Invalidate(ctx, hook.Invalidation{Verb: protocol.VerbLT}, tags[0]), wrong)
}

// name returns the keys and tags that a write of these ids must invalidate. It leaves out the ids that are invalid. Beside a
// normalized id it has the given one, for readers without Normalize.
func (c *Cache[K, V]) name(ids []K, tags []string) *name {
	n := &name{client: c.client, use: c.use, tenant: c.keys.Tenant, tags: retain.Strings(tags), err: c.err}
	if c.err != nil {
		return n
	}
	var all texts
	var room [protocol.MaxKey]byte
	n.ids = make([]string, 0, len(ids))
	for _, id := range ids {
		for _, id := range slices.Compact([]K{id, c.normal(id)}) {
			if text, err := c.keys.AppendID(room[:0], id); err != nil {
				n.err = err
			} else {
				n.ids = append(n.ids, all.add(text, len(ids)-len(n.ids)))
			}
		}
	}
	return n
}
