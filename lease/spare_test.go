package lease

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func borrowingTables(spare *Spare, n int) (tables []*Table) {
	limits := DefaultLimits()
	limits.Intents, limits.Doubts, limits.Spare = 2, 2, spare
	for range n {
		tables = append(tables, New(NewSequence(1), newMapStore(), NewTagTable(2, tagSecret), limits, Start{}))
	}
	return tables
}

// beginAll opens intents on one key until the table is full.
func beginAll(t *Table, now int64) (tokens []Token) {
	for {
		token, _, err := t.Begin(now, 0, []byte("hot"), Fenced, 0, fmt.Append(nil, "n", len(tokens)), "")
		if err != nil {
			return tokens
		}
		tokens = append(tokens, token)
	}
}

func TestRule_ShardsBorrowFromTheirNode(t *testing.T) {
	spare := &Spare{Size: MaxBorrowed + 8}
	tables := borrowingTables(spare, 3)
	first := beginAll(tables[0], second)
	require.Len(t, first, MaxBorrowed)
	require.Len(t, beginAll(tables[1], second), 2+10)
	require.Len(t, beginAll(tables[2], second), 2, "its own room")

	for _, token := range first {
		require.Equal(t, Ended, tables[0].End(second, 0, []byte("hot"), Ends{Token: token}))
	}
	tables[1].Forget()
	require.Zero(t, spare.used.Load())
}

// The doubts of a crowd that has crashed leave the other keys of the shard alone, and return their room at the fence.
func TestRule_BorrowedIntentsBecomeBorrowedDoubts(t *testing.T) {
	spare := &Spare{Size: 100}
	table := borrowingTables(spare, 1)[0]
	beginAll(table, second)
	table.Advance(60 * second)
	require.Equal(t, 102, table.Stats().Doubts)
	require.False(t, table.Stats().ShardInDoubt)

	table.Fence(60*second, table.Last()+1)
	require.Zero(t, spare.used.Load())
}

func TestRule_OnlySomeWritersCrowdAKey(t *testing.T) {
	table := borrowingTables(&Spare{Size: 100}, 1)[0]
	crowded := func(now int64, key, nonce string) bool {
		full, slow := table.Crowd(now, []byte(key), []byte(nonce), 'q')
		require.Equal(t, now == 3*second, slow)
		return full
	}
	for _, nonce := range []string{"q1", "q2", "q3", "a", ""} {
		require.False(t, crowded(second, "hot", "b"))
		_, _, err := table.Begin(second, 0, []byte("hot"), Fenced, 0, []byte(nonce), "")
		require.NoError(t, err)
	}
	require.True(t, crowded(second, "hot", "b"))
	require.True(t, crowded(3*second, "hot", ""))
	require.False(t, crowded(second, "hot", "a"), "a repeated request")
	require.False(t, crowded(second, "other", "b"))
	require.False(t, crowded(60*second, "hot", "b"), "they have expired")
}
