package fencing

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

type sweeping struct{}

func (*sweeping) Fence(context.Context, string, uint32, uint64) error { return nil }

func (*sweeping) FenceMany(context.Context, string, map[uint32]uint64) ([]uint32, error) {
	return nil, nil
}

type (
	replacesNothing struct{ *sweeping }
	replacesOne     struct{ *sweeping }
	replacesBoth    struct{ *sweeping }
)

func (replacesOne) Fence(context.Context, string, uint32, uint64) error   { return nil }
func (*replacesBoth) Fence(context.Context, string, uint32, uint64) error { return nil }

func (*replacesBoth) FenceMany(context.Context, string, map[uint32]uint64) ([]uint32, error) {
	return nil, nil
}

func TestNoSweepPassesAReplacedFence(t *testing.T) {
	for _, f := range []Fencer{new(sweeping), replacesNothing{}, &replacesBoth{new(sweeping)}, struct{ *replacesBoth }{}} {
		require.NotNil(t, sweeperOf(f), "%T", f)
	}
	for _, f := range []Fencer{nil, fencerFunc(nil), replacesOne{}, new(replacesOne), struct{ replacesOne }{}} {
		require.Nil(t, sweeperOf(f), "%T", f)
	}
}
