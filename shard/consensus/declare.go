package consensus

import (
	"context"
	"slices"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// ChangeDurable replaces the prefixes of the durable keys by the result of change, which may be called several times.
// before is called first if they differ, and all nodes know that change. If change only replaces prefixes by longer ones,
// these keep their values.
func (p Operator) ChangeDurable(
	ctx context.Context, change func(shard.Prefixes) (shard.Prefixes, error), before func() error,
) error {
	for {
		o, err := p.upToDate(ctx)
		if err != nil {
			return err
		}
		next, err := change(slices.Clone(o.Durable.Prefixes))
		if err != nil || slices.Equal(next, o.Durable.Prefixes) {
			return err
		}
		entry, err := p.entryFor(ctx, o.Durable, next)
		if err != nil {
			return err
		}
		if err := before(); err != nil {
			return err
		}
		switch r, err := p.n.proposeForOperator(ctx, entry); {
		case err != nil, r.Code == control.OK:
			return err
		case r.Code != control.Stale:
			return refusef("at most %d prefixes can be durable: use shorter ones that cover more keys", control.MaxPrefixes)
		}
	}
}

// entryFor fails if a member does not know the entry.
func (p Operator) entryFor(ctx context.Context, present shard.Declaration, next shard.Prefixes) (control.Entry, error) {
	entry := control.Declare{Changes: present.Changes + 1, Prefixes: next}
	isNarrower := func(prefix string) bool {
		return present.Prefixes.Cover([]byte(prefix)) && !slices.Contains(present.Prefixes, prefix)
	}
	switch {
	case slices.ContainsFunc(next, isNarrower):
		return control.Narrow(entry), p.allKnow(ctx, "`durable narrow`", func(r release) bool { return control.KnowsNarrow(r.kinds) })
	case present.Changes == 0:
		return entry, p.allKnow(ctx, "durable keys", func(r release) bool { return control.KnowsDurable(r.kinds) })
	}
	return entry, nil
}
