package proof

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/admin/api"
)

const second = int64(time.Second)

// node has two mappings, and clocks that the test sets.
type node struct {
	*Table
	t          *testing.T
	mono, wall int64
}

const twoMappings = `[{"namespace":"a/","rules":"r","database":"d","prefixes":["a/k:"]},{"namespace":"b/","prefixes":["b/k:"]}]`

func newNode(t *testing.T) *node {
	n := &node{t: t, mono: second, wall: 1000 * second}
	n.Table = NewTable(new(lease.Followed), func() (int64, int64) { return n.mono, n.wall }, slog.New(slog.DiscardHandler))
	n.Install(1, twoMappings)
	return n
}

func (n *node) prove(stamps ...api.Stamp) api.Stamp {
	proof := api.Proof{Stamps: stamps, Heartbeat: "NAME.NONCE", BoundMS: 11_000, SpentMS: 1000}
	reply, err := n.Prove(&api.ProofRequest{Namespace: "a/", Rules: "r", Database: "d", Proof: proof})
	require.NoError(n.t, err)
	return reply.Now
}

func (n *node) serves(key string) bool {
	n.CheckWall(n.wall)
	return !n.keys.Unproven(n.mono, []byte(key))
}

// 1 The follower gets its heartbeat, and pauses. 2 W commits. 3 Much later the proof arrives.
func TestSchedule_L2_BoundCountsFromTheStamp(t *testing.T) {
	n := newNode(t)
	stamp := n.prove()
	require.False(t, n.serves("a/k:1"))
	n.mono += 9 * second
	late := n.prove(stamp)
	require.Equal(t, []bool{true, false, true}, []bool{n.serves("a/k:1"), n.serves("b/k:1"), n.serves("b/session")})
	require.EqualValues(t, 9000, n.State().Followed[0].ProofAgeMS)
	n.mono += second
	require.False(t, n.serves("a/k:1"))
	n.mono += 60 * second
	n.prove(late)
	require.False(t, n.serves("a/k:1"))

	restarted := newNode(t)
	restarted.prove(stamp)
	require.False(t, restarted.serves("a/k:1"))
}

// Q19: 1 A value depends on a marker that an old follower does not know. 2 The newer one dies. 3 The old one goes on giving proofs.
func TestSchedule_Q19_AFollowerWithoutANameProvesNothing(t *testing.T) {
	n := newNode(t)
	proof := api.Proof{Stamps: []api.Stamp{n.prove()}, Heartbeat: "NONCE", BoundMS: 11_000}
	_, err := n.Prove(&api.ProofRequest{Namespace: "a/", Rules: "r", Database: "d", Proof: proof})
	require.ErrorContains(t, err, "this follower is too old")
	require.False(t, n.serves("a/k:1"))
}

func TestProofEndsWhileTheMachineSleeps(t *testing.T) {
	n := newNode(t)
	stamp := n.prove()
	n.prove(stamp)
	n.wall += 10 * second
	require.False(t, n.serves("a/k:1"))
	n.wall -= 10 * second
	n.prove(stamp)
	require.False(t, n.serves("a/k:1"), "setting the clock back does not help")
}

// 1 A new mapping adds a table. 2 The proof of the old one lasts. 3 That table's changes are missed.
func TestSchedule_L12_NewMappingEndsTheProof(t *testing.T) {
	n := newNode(t)
	n.prove(n.prove())
	n.Install(2, strings.Replace(twoMappings, "b/k:", "b/other:", 1))
	n.Install(1, "")
	require.True(t, n.serves("a/k:1"))
	require.False(t, n.serves("b/other:1"))
	n.Install(3, strings.Replace(twoMappings, `"r"`, `"r2"`, 1))
	require.False(t, n.serves("a/k:1"))
}

func TestHarmsLastOnlyWhileTheyAreReported(t *testing.T) {
	n := newNode(t)
	harms := []api.Harm{{Problem: "a table rejects writes"}}
	require.False(t, n.Report(&api.HarmReport{Namespace: "c/", Harms: harms}))
	require.True(t, n.Report(&api.HarmReport{Namespace: "a/", Harms: harms}))
	require.Equal(t, harms, n.State().Followed[0].Harms)
	require.Empty(t, n.State().Followed[1].Harms)
	n.mono += int64(api.HarmLife) + 1
	require.Empty(t, n.State().Followed[0].Harms)
}

func TestOnlyRulesWithAFixedEndClaimTheirKeys(t *testing.T) {
	const integer, text = `(?:0|-?[1-9][0-9]*)`, `(?:(?:%[0-9A-F]{2}|[^%])*)`
	for pattern, want := range map[string]bool{
		`product:` + integer + `|product#[0-9a-f]{64}`: true,
		`list:` + text + `:` + integer:                 true,
		`list:` + text + `:page`:                       true,
		`file:(?:(?:[0-9a-f]{2})*)`:                    true,
		`day:\d{4}-\d\d-\d\d(?:T00)?`:                  true,
		`flag:(?:true|false)`:                          true,
		`settings`:                                     true,
		`list:` + text + `|list#[0-9a-f]{64}`:          false,
		`list:` + integer + `:(?:.*?)`:                 false,
		`list:(?:` + integer + `|[a-z]{2,})`:           false,
		`list:.*(?:x)?[0-9]*`:                          false,
		`sql:.*`:                                       false,
	} {
		require.Equal(t, want, rowPatterns([]string{pattern}) != nil, pattern)
	}
	c := newCoverage([]api.Mapping{{Prefixes: []string{"list:"}, Keys: []string{`list:` + text + `:` + integer, `list:(?:.*?):count`}}})
	for key, want := range map[string]bool{
		"list:books:1": true, "list:bücher:count": true, "list:books:1:lock:7": false, "list:books:views:count": false,
	} {
		require.Equal(t, want, c.OnlyRow([]byte(key)), key)
	}
}
