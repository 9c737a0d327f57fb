package control

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShareAfterLoss(t *testing.T) {
	for name, c := range map[string]struct {
		weights []uint64
		zones   string
		share   float64 // of n0
		lost    string
	}{
		"alone":                 {[]uint64{1}, "", 1, ""},
		"three equal nodes":     {[]uint64{1, 1, 1}, "", 1, "n1"},
		"five equal nodes":      {[]uint64{1, 1, 1, 1, 1}, "", 0.5, "n1"},
		"a small one of three":  {[]uint64{64, 256, 512}, "", 1, "n2"},
		"a small one of four":   {[]uint64{1, 2, 2, 9}, "", 0.2 + 0.8/3, "n3"},
		"the last of its zone":  {[]uint64{1, 1, 1, 1, 1}, "aabbb", 1, "n1"},
		"one of a larger zone":  {[]uint64{1, 1, 1, 1, 1}, "aaabb", 0.5, "n1"},
		"three zones of a node": {[]uint64{1, 1, 1}, "abc", 1, "n1"},
	} {
		var o Overview
		for i, weight := range c.weights {
			n := NodeStatus{ID: fmt.Sprint("n", i), Member: Member{Session: 1, Weight: weight}}
			if c.zones != "" {
				n.Zone = c.zones[i : i+1]
			}
			o.Nodes = append(o.Nodes, n)
		}
		o.Nodes = append(o.Nodes, NodeStatus{ID: "down", Member: Member{Weight: 1000}})
		share, lost := o.ShareAfterLoss("n0")
		require.InDelta(t, c.share, share, 1e-9, name)
		require.Equal(t, c.lost, lost, name)
	}
}
