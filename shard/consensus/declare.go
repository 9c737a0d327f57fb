package consensus

import (
	"context"
	"slices"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// ChangeDurable replaces the prefixes of the durable keys by the result of change, which may be called several times.
// before is called first if they differ, and all nodes know durable keys.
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
		if o.Durable.Changes == 0 {
			if err := p.allKnow(ctx, "durable keys", func(r release) bool { return control.KnowsDurable(r.kinds) }); err != nil {
				return err
			}
		}
		if err := before(); err != nil {
			return err
		}
		switch r, err := p.n.proposeForOperator(ctx, control.Declare{Changes: o.Durable.Changes + 1, Prefixes: next}); {
		case err != nil, r.Code == control.OK:
			return err
		case r.Code != control.Stale:
			return refusef("at most %d prefixes can be durable: use shorter ones that cover more keys", control.MaxPrefixes)
		}
	}
}
