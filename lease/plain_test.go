package lease

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// In each of these states the store may still have a value that no reader may get.
func TestNoKeyIsPlainWhileARuleHidesItsValue(t *testing.T) {
	k := []byte("k")
	for name, hide := range map[string]func(*Table){
		"intent":            func(t *Table) { _, _, _ = t.Begin(second, 0, k, Fenced, 100*second, nil, "") },
		"expired intent":    func(t *Table) { _, _, _ = t.Begin(second, 0, k, Fenced, 1, nil, "") },
		"closed shard":      func(t *Table) { t.closedUntil = 100 * second },
		"flush":             func(t *Table) { t.Flush(second, second) },
		"flush that is due": func(t *Table) { t.Flush(second, 2*second) },
		"new tenure":        func(t *Table) { t.Forget(); t.Restart(6, Start{}) },
	} {
		table, _ := newEdited()
		version, err := table.Put(second, 0, k, Set, Item{Value: []byte("v")})
		require.NoError(t, err)
		plain := func() bool {
			since, ok := table.Plain(3*second, k)
			return ok && version >= since
		}
		require.True(t, plain(), name)
		hide(table)
		require.False(t, plain(), name)
		_, found := table.Get(3*second, 0, k)
		require.False(t, found, name)
	}
}

func TestNoKeyIsPlainInAShardInDoubt(t *testing.T) {
	table, _ := newEdited()
	table.doubtBelow = FirstToken(5)
	_, ok := table.Plain(second, []byte("k"))
	require.False(t, ok, "a reader with leases must not hit")
}
