package consensus

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// inZones returns healthy members, one for each letter. Those in capitals vote.
func inZones(zones string) (members []memberStatus) {
	for i, zone := range zones {
		members = append(members, memberStatus{node: fmt.Sprint(i), voter: unicode.IsUpper(zone), well: time.Minute, zone: strings.ToLower(string(zone))})
	}
	return members
}

func TestVotesEndUpSpread(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for zones, want := range map[string]int{"abc": 3, "aabc": 3, "aaabc": 3, "aabbc": 5, "aaabbc": 5, "aaaaaabc": 3, "abcd": 3, "aaabcd": 5, "aaabbbccc": 5} {
		for range 100 {
			members, order := inZones(zones), rng.Perm(len(zones))
			for _, i := range order[:1+rng.IntN(min(len(zones), maxVoters))] {
				members[i].voter = true
			}
			self := members[order[0]].node
			for step := 0; ; step++ {
				change, ok := nextVoterChange(self, members)
				if !ok {
					break
				}
				require.Less(t, step, 2*maxVoters, zones)
				require.NotEqual(t, self, change.node)
				members[change.node[0]-'0'].voter = change.vote
			}
			votes := ""
			for _, m := range members {
				if m.voter {
					votes += m.zone
				}
			}
			require.Len(t, votes, want, zones)
			for _, zone := range votes {
				require.Less(t, 2*strings.Count(votes, string(zone)), want, zones)
			}
		}
	}
}

func TestZonesCauseNoRiskyChange(t *testing.T) {
	for name, c := range map[string]struct {
		zones  string
		change func(second *memberStatus)
	}{
		"a voter is silent":          {"ABAABc", func(m *memberStatus) { m.well, m.silent = 0, 2*time.Second }},
		"a voter has no zone":        {"AAABBc", func(m *memberStatus) { m.zone = "" }},
		"a zone is not known yet":    {"ABCaa", func(m *memberStatus) { m.zone, m.unasked = "", true }},
		"a new node has no zone":     {"AaaBC", func(m *memberStatus) { m.zone = "" }},
		"there are only two":         {"AAABBb", func(*memberStatus) {}},
		"a zone is down for a while": {"ABCaa", func(m *memberStatus) { m.well, m.silent = 0, deadFor/2 }},
	} {
		members := inZones(c.zones)
		c.change(&members[1])
		_, changes := nextVoterChange("0", members)
		require.False(t, changes, name)
	}
}

func TestSixNodesSurviveTheirLargestZone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var nodes []*running
		var join []string
		for i, zone := range "aaabbc" {
			c := o.config(fmt.Sprint("n", i+1), join...)
			c.Zone = string(zone)
			nodes = append(nodes, o.start(c))
			join = []string{nodes[0].Addr().String()}
			time.Sleep(3 * time.Second)
		}
		require.Equal(t, []string{"n1", "n2", "n4", "n5", "n6"}, nodes[5].voterIDs())
		for _, n := range nodes[:3] {
			n.kill()
		}
		o.eventually("the other zones serve", 20*time.Second, func() bool { _, by := o.served(); return by["n4"]+by["n5"]+by["n6"] == 32 })
	})
}
