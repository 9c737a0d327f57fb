package client

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// announcing returns a write function with the parts of a fence that concern announced keys. commit gets the intents that
// were opened on them.
func announcing(keys []string, commit func(announced Intents) error) WriteFunc {
	return func(ctx context.Context, in Intents) error {
		if !in.AcceptAnnounced() {
			return RolledBack(errors.New("the intents are not those of an update"))
		}
		if err := Announce(ctx, keys...); err != nil {
			return RolledBack(err)
		}
		announced, err := in.OpenAnnounced(ctx)
		if err != nil {
			return err
		}
		return commit(announced)
	}
}

func keysOf(list []query) (keys []string) {
	for _, q := range list {
		keys = append(keys, q.key)
	}
	return keys
}

func TestAnnouncedKeysGetIntentsBeforeCommit(t *testing.T) {
	f := newFake(t)
	tokens(f, "5000")
	c := f.client()
	require.NoError(t, c.Update(testCtx(t), []string{"a"}, announcing([]string{"c", "a", "b", "c"}, func(announced Intents) error {
		require.Equal(t, []string{"a", "c", "b"}, keysOf(f.seen("lw")), "one for each key")
		require.Empty(t, f.seen("lc", "la"))
		require.Equal(t, "c1", announced.Cluster())
		require.Len(t, announced.All(), 2)
		require.NotEmpty(t, announced.Guards())
		return nil
	})))
	require.ElementsMatch(t, []string{"a", "b", "c"}, keysOf(f.seen("lc")))
	require.Empty(t, f.seen("la"))
}

// TestConflictKeepsAnnouncedKeys: the next attempt has all intents before its transaction.
func TestConflictKeepsAnnouncedKeys(t *testing.T) {
	f := newFake(t)
	tokens(f, "5000")
	attempt := 0
	require.NoError(t, f.client().Update(testCtx(t), []string{"a"}, announcing([]string{"b"}, func(announced Intents) error {
		if attempt++; attempt == 1 {
			return Conflict(errors.New("locked"))
		}
		require.Empty(t, announced.All())
		return nil
	})))
	require.Equal(t, []string{"a", "b", "a", "b"}, keysOf(f.seen("lw")))
	require.Equal(t, []string{"la", "la", "lc", "lc"}, endsSeen(f))
}

// TestUnavailableIntentOfAnnouncedKey: the write is rolled back, and the next attempt waits for the cache without locks in
// the database.
func TestUnavailableIntentOfAnnouncedKey(t *testing.T) {
	f := newFake(t)
	f.on("lw", "HD L5 e5000")
	f.on("lw b", hangUp, "HD L6 e5000")
	runs, commits := 0, 0
	require.NoError(t, f.client().Update(testCtx(t), []string{"a"}, func(ctx context.Context, in Intents) error {
		runs++
		return announcing([]string{"b"}, func(Intents) error { commits++; return nil })(ctx, in)
	}))
	require.Equal(t, []int{2, 1}, []int{runs, commits})

	f.on("lw b", "CLIENT_ERROR bad key")
	runs = 0
	err := f.client().Update(testCtx(t), []string{"a"}, func(ctx context.Context, in Intents) error {
		runs++
		return announcing([]string{"b"}, func(Intents) error { t.Error("committed"); return nil })(ctx, in)
	})
	require.ErrorIs(t, err, ErrIntentUnavailable)
	require.True(t, IsRolledBack(err))
	require.Equal(t, 1, runs, "another attempt would fail, too")
}

func TestOnlyAnnounced(t *testing.T) {
	f := newFake(t)
	tokens(f, "5000")
	c := f.client()
	nothing := func(Intents) error { return nil }
	require.ErrorIs(t, c.Update(testCtx(t), nil, announcing([]string{"a"}, nothing)), ErrInvalid, "without the option")
	require.Empty(t, f.seen("lw"))
	require.NoError(t, c.Update(testCtx(t), nil, announcing([]string{"a"}, nothing), OnlyAnnounced()))
	require.Equal(t, []string{"lc"}, endsSeen(f))

	err := c.Update(testCtx(t), nil, announcing(nil, func(Intents) error { t.Error("committed"); return nil }), OnlyAnnounced())
	require.ErrorIs(t, err, ErrInvalid)
	require.True(t, IsRolledBack(err))
}

func TestMayAnnounce(t *testing.T) {
	f := newFake(t)
	tokens(f, "5000")
	c := f.client()
	commits := 0
	commit := func(Intents) error { commits++; return nil }
	require.NoError(t, c.Update(testCtx(t), nil, announcing(nil, commit), MayAnnounce()))
	require.Equal(t, 1, commits)
	require.Empty(t, f.seen("lw"))
	require.Empty(t, endsSeen(f))

	require.NoError(t, c.Update(testCtx(t), nil, announcing([]string{"a"}, commit), MayAnnounce()))
	require.Equal(t, []string{"lc"}, endsSeen(f))
	require.ErrorIs(t, c.Update(testCtx(t), nil, announcing(nil, commit), MayAnnounce(), OnlyAnnounced()), ErrInvalid)
	require.Equal(t, 2, commits)
}

func TestAnnounceAtTheWrongTime(t *testing.T) {
	f := newFake(t)
	tokens(f, "5000")
	require.Error(t, Announce(t.Context(), "k"), "outside of an update")
	require.NoError(t, f.client().Update(testCtx(t), []string{"a"}, func(ctx context.Context, in Intents) error {
		require.Error(t, Announce(ctx, "k"), "the write function cannot check it")
		require.True(t, in.AcceptAnnounced())
		_, err := in.OpenAnnounced(ctx)
		require.NoError(t, err)
		require.Error(t, Announce(ctx, "k"), "COMMIT follows")
		return nil
	}))
	require.Equal(t, []string{"a"}, keysOf(f.seen("lw")))

	in, err := NewIntents(Intent{Key: "k", Token: 7, Cluster: "c1"})
	require.NoError(t, err)
	require.False(t, in.AcceptAnnounced())
	announced, err := in.OpenAnnounced(t.Context())
	require.NoError(t, err)
	require.Empty(t, announced.Guards())
}

// TestUnknownOutcomeLeavesAnnouncedKeysInDoubt, also if the write did not get as far as opening their intents.
func TestUnknownOutcomeLeavesAnnouncedKeysInDoubt(t *testing.T) {
	lost := errors.New("lost")
	for name, write := range map[string]WriteFunc{
		"in COMMIT": announcing([]string{"b"}, func(Intents) error { return lost }),
		"before": func(ctx context.Context, in Intents) error {
			in.AcceptAnnounced()
			return errors.Join(Announce(ctx, "b"), lost)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			tokens(f, "5000")
			err := f.client().Update(testCtx(t), []string{"a"}, write)
			var unknown *OutcomeUnknownError
			require.ErrorAs(t, err, &unknown)
			require.Equal(t, []string{"a", "b"}, unknown.Keys)
			require.Equal(t, []string{"a", "b"}, keysOf(f.seen("lw")))
			require.Empty(t, endsSeen(f))
		})
	}
}
