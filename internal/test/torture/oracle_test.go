package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// twoRows returns the rows of a new family.
func twoRows(l level) (*row, *row) {
	f := new(table).add(family{name: "item", level: l, count: 2, size: 40, tagged: 2, perTag: 2})
	return f.rows[0], f.rows[1]
}

// stale reports whether a read that begins now must not return the version.
func stale(r *row, version int64) bool {
	return beginRead(r).judge(r.value(version), "a reader") != nil
}

func TestAtTheIntentLevelTheCommitIsTheFloor(t *testing.T) {
	r, other := twoRows(intentLevel)
	early := beginRead(r)
	r.sawCommitted(2, "a writer")
	require.Nil(t, early.judge(r.value(1), "a reader"), "the read began before the commit")
	require.True(t, stale(r, 1))
	require.False(t, stale(r, 2))
	require.False(t, stale(other, 1))

	r.sawCommitted(1, "a slow auditor")
	require.True(t, stale(r, 1), "a floor never falls")
}

func TestAReadRaisesTheFloorOnlyAtTheIntentLevel(t *testing.T) {
	for l, want := range map[level]bool{intentLevel: true, leaseLevel: false} {
		r, _ := twoRows(l)
		require.False(t, stale(r, 2))
		require.Equal(t, want, stale(r, 1))
	}
}

func TestAtTheLeaseLevelTheAcknowledgementIsTheFloor(t *testing.T) {
	r, other := twoRows(leaseLevel)
	r.sawCommitted(2, "a writer")
	other.sawCommitted(7, "a writer")
	in := beginInvalidation(r, other)
	r.sawCommitted(3, "a writer")
	require.False(t, stale(r, 1), "there is no acknowledgement yet")

	early := beginRead(r)
	in.acknowledged("lt")
	require.Nil(t, early.judge(r.value(1), "a reader"), "the read began before the acknowledgement")
	require.True(t, stale(r, 1))
	require.True(t, stale(other, 6))
	require.False(t, stale(r, 2), "version 3 was committed after the invalidation was sent")
}

func TestAnInvalidationThatFailedRaisesNoFloor(t *testing.T) {
	r, _ := twoRows(leaseLevel)
	r.sawCommitted(2, "a writer")
	require.False(t, beginInvalidation(r).acknowledgedUnless(errPlanned, "ld"))
	require.False(t, stale(r, 1))
	require.True(t, beginInvalidation(r).acknowledgedUnless(nil, "ld"))
	require.True(t, stale(r, 1))
}

func TestBytesThatAreNoValueOfTheRowAreAViolation(t *testing.T) {
	r, other := twoRows(leaseLevel)
	whole := r.value(5)
	for name, value := range map[string][]byte{
		"empty":        nil,
		"another row":  other.value(5),
		"cut short":    whole[:len(whole)-1],
		"two versions": append(r.value(6)[:20], whole[20:]...),
	} {
		require.NotNil(t, beginRead(r).judge(value, "a reader"), name)
	}
	require.Nil(t, beginRead(r).judge(whole, "a reader"))
}
