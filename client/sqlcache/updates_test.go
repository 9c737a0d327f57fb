package sqlcache_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// installFence returns a fence on a pool that no connector sees.
func installFence(t *testing.T, w *followed.World, c *client.Client) *pgxfence.Fence {
	fence := pgxfence.New(openPool(t, w.Server.DSN("postgres"), nil), sqlfence.Options{})
	cluster, err := c.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, fence.Install(t.Context(), cluster.ID, cluster.Shards))
	return fence
}

const renameAuthor = "UPDATE author SET name = $1 WHERE id = 1"

// Q45: 1 A's Update commits, and returns. 2 The follower has not got there. 3 A's cached query hits the old row.
func TestSchedule_Q45_AnUpdateIsRead(t *testing.T) {
	w := smallWorld(t).Start("--bound=1m")
	p := wrapPool(t, w, openPool(t, w.Server.DSN("postgres"), nil), 100*time.Millisecond)
	fence := installFence(t, w, p.c)

	p.awaitAuthor("Ann")
	resume := w.PauseFollower()
	require.NoError(t, p.c.Update(t.Context(), []string{"author"}, fence.Exec(renameAuthor, "Bob")))
	require.False(t, p.hitsAuthor(t.Context(), "Bob"))
	resume()

	p.awaitAuthor("Bob")
	defer w.PauseFollower()()
	w.Exec("UPDATE author SET name = 'Eve' WHERE id = 1")
	err := p.c.Update(sqlcache.Eventual(t.Context()), []string{"author"}, fence.Exec("INSERT INTO author VALUES (1)"))
	require.True(t, client.IsRolledBack(err), "%v", err)
	require.False(t, p.hitsAuthor(t.Context(), "Eve"), "the program has learned of a row by a failed write")
}

func TestEveryInstanceReadsAnUpdateAndKeepsItsOtherHits(t *testing.T) {
	w := smallWorld(t).Start("--bound=1m")
	writer := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	reader := wrapPool(t, w, openPool(t, w.Server.DSN("postgres"), nil), time.Minute)
	fence := installFence(t, w, writer.c)
	const countBooks = "SELECT count(*) > 0 FROM book"
	writer.awaitHit("true", countBooks)

	for name := "Ann"; len(name) < 13; {
		reader.awaitAuthor(name)
		name += "!"
		require.NoError(t, writer.c.Update(t.Context(), []string{"author"}, fence.Exec(renameAuthor, name)))
		reader.hitsAuthor(t.Context(), name)
		require.True(t, writer.isHit(t.Context(), "true", countBooks))
	}
}

func TestUpdatesThatDoNotWaitForTheFollower(t *testing.T) {
	w := smallWorld(t).Start("--bound=1m")
	p := wrapPool(t, w, openPool(t, w.Server.DSN("postgres"), nil), time.Minute)
	other := w.Client(client.Options{})
	write := installFence(t, w, p.c).Exec(renameAuthor, "Ann")
	p.awaitAuthor("Ann")
	defer w.PauseFollower()()

	require.NoError(t, p.c.Update(sqlcache.Eventual(t.Context()), []string{"author"}, write))
	require.NoError(t, other.Update(t.Context(), []string{"author"}, write), "its client has no connector")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.Error(t, p.c.Update(ended, []string{"author"}, func(context.Context, client.Intents) error {
		t.Error("the write function has run")
		return errors.ErrUnsupported
	}))
	require.True(t, p.hitsAuthor(t.Context(), "Ann"))
}
