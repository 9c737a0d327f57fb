package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNextVoterChange(t *testing.T) {
	v := func(node string) memberStatus { return memberStatus{node: node, voter: true} }
	dead := func(node string) memberStatus { return memberStatus{node: node, voter: true, silent: 2 * deadFor} }
	ready := func(node string, well time.Duration) memberStatus { return memberStatus{node: node, well: well} }
	silent := func(node string) memberStatus { return memberStatus{node: node, voter: true, silent: replaceAfter} }
	ill := func(node string) memberStatus { return memberStatus{node: node} }
	for name, c := range map[string]struct {
		members []memberStatus
		want    voterChange
		ok      bool
	}{
		"alone":                           {[]memberStatus{v("n1")}, voterChange{}, false},
		"of two one votes":                {[]memberStatus{v("n1"), ready("n2", 20)}, voterChange{}, false},
		"two more make three":             {[]memberStatus{v("n1"), ready("n2", 20), ready("n3", 30)}, voterChange{"n3", true}, true},
		"the second new voter":            {[]memberStatus{v("n1"), ready("n2", 20), v("n3")}, voterChange{"n2", true}, true},
		"equal nodes go by name":          {[]memberStatus{v("n1"), v("n2"), ready("n4", 20), ready("n3", 20)}, voterChange{"n3", true}, true},
		"an unhealthy node does not vote": {[]memberStatus{v("n1"), v("n2"), ill("n3")}, voterChange{}, false},
		"five are enough":                 {[]memberStatus{v("n1"), v("n2"), v("n3"), v("n4"), v("n5"), ready("n6", 20), ready("n7", 20)}, voterChange{}, false},
		"a dead one loses its vote":       {[]memberStatus{v("n1"), v("n2"), dead("n3"), ready("n4", 20)}, voterChange{"n3", false}, true},
		"and another votes":               {[]memberStatus{v("n1"), v("n2"), ill("n3"), ready("n4", 20)}, voterChange{"n4", true}, true},
		"one of two loses its vote":       {[]memberStatus{v("n1"), v("n2")}, voterChange{"n2", false}, true},
		"one of four loses its vote":      {[]memberStatus{v("n1"), v("n2"), v("n3"), v("n4")}, voterChange{"n2", false}, true},
		"the dead one of four":            {[]memberStatus{v("n1"), v("n2"), v("n3"), dead("n4")}, voterChange{"n4", false}, true},
		"not while a third may get well":  {[]memberStatus{v("n1"), v("n2"), ill("n3")}, voterChange{}, false},
		"a spare replaces early":          {[]memberStatus{v("n1"), v("n2"), silent("n3"), ready("n4", time.Minute)}, voterChange{"n3", false}, true},
		"an ill node does not":            {[]memberStatus{v("n1"), v("n2"), silent("n3"), ill("n4")}, voterChange{}, false},
		"one spare replaces only one":     {[]memberStatus{v("n1"), v("n2"), v("n3"), silent("n4"), ready("n6", time.Minute)}, voterChange{"n6", true}, true},
		"a dead third does not count":     {[]memberStatus{v("n1"), v("n2"), {node: "n3", silent: 2 * deadFor}}, voterChange{"n2", false}, true},
		"not where one of two is dead":    {[]memberStatus{v("n1"), dead("n2")}, voterChange{}, false},
		"not without one to replace it":   {[]memberStatus{v("n1"), v("n2"), dead("n3")}, voterChange{}, false},
		"not below a majority":            {[]memberStatus{v("n1"), dead("n2"), dead("n3"), ready("n4", 20)}, voterChange{}, false},
		"the leader is not dead":          {[]memberStatus{dead("n1"), v("n2"), v("n3"), ready("n4", 20)}, voterChange{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			got, ok := nextVoterChange("n1", c.members)
			require.Equal(t, c.ok, ok)
			require.Equal(t, c.want, got)
		})
	}
}
