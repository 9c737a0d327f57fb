package demo

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/docs/examples/shop"
	testdb "github.com/leasecache/leasecache/internal/test/database"
)

// openShop returns a market whose next COMMIT has the fate in the channel next, if there is one. COMMITs that pause go on after release.
func openShop(t *testing.T, fencer client.Fencer) (m *market, next chan fate, release func()) {
	t.Parallel()
	o, ok := shortRun(t), false
	if o.Postgres, ok = testdb.Postgres.DSN(t); !ok {
		return nil, nil, nil
	}
	next, gate := make(chan fate, 1), make(chan struct{})
	c := &commits{pause: func() { <-gate }, next: func() fate {
		select {
		case f := <-next:
			return f
		default:
			return arrives
		}
	}}
	var made removals
	t.Cleanup(func() { require.NoError(t, made.run(context.Background())) })
	release = sync.OnceFunc(func() {
		close(gate)
		c.underWay.Wait()
	})
	t.Cleanup(release)
	m, err := openMarket(t.Context(), o, 4, c, fencer, &made)
	require.NoError(t, err)
	return m, next, release
}

// topUp returns the result of a deposit whose COMMIT has the fate f. On a busy machine the shop's short intent may
// expire before the COMMIT. Such an attempt has written nothing, and is repeated.
func topUp(t *testing.T, m *market, d shop.Deposit, next chan<- fate, f fate) error {
	t.Helper()
	next <- f
	for end := time.Now().Add(time.Minute); ; {
		err := m.shop.TopUp(t.Context(), d)
		if len(next) == 0 {
			return err
		}
		require.Error(t, err, "a deposit without a COMMIT")
		require.True(t, time.Now().Before(end), "no attempt gets to its COMMIT: %v", err)
	}
}

// requireOlder checks whether the pages of customer and product 7 are older than the database.
func requireOlder(t *testing.T, m *market, want bool, pages int) {
	t.Helper()
	for i, page := range m.auditor.pages(t.Context(), 7, 7)[:pages] {
		older, err := page()
		require.NoError(t, err, i)
		require.Equal(t, want, older, i)
	}
}

// noFence pretends to raise the fence.
type noFence struct{}

func (noFence) Fence(context.Context, string, uint32, uint64) error { return nil }

// TestLateCommit: a COMMIT arrives after its intents have expired. The fence waits for it, or rejects it. With a fence that was only
// pretended, the cache keeps the old balance, and the auditor notices.
func TestLateCommit(t *testing.T) {
	for name, c := range map[string]struct {
		fencer client.Fencer
		older  bool
	}{
		"fenced":   {nil, false},
		"no fence": {noFence{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			m, next, release := openShop(t, c.fencer)
			if m == nil {
				return
			}
			deposit := shop.Deposit{Customer: 7, ID: "a", Cents: 5}
			var unknown *client.OutcomeUnknownError
			require.ErrorAs(t, topUp(t, m, deposit, next, late), &unknown)
			for fences := uint64(0); fences == 0; { // until a reader has tried to end the doubt
				requireOlder(t, m, false, 1) // the database also has the old balance
				s := m.cache.Stats()
				fences = s.Fences + s.FenceErrors
			}
			release()
			requireOlder(t, m, c.older, 1)

			require.NoError(t, topUp(t, m, deposit, next, arrives), "a retry is the same deposit")
			m.auditor.accounts[7] += 5
			cents, pieces, err := m.auditor.missing(t.Context())
			require.NoError(t, err)
			require.Zero(t, cents)
			require.Zero(t, pieces)
		})
	}
}

// TestWriterWithoutIntents: the auditor notices old pages, and missing money and goods.
func TestWriterWithoutIntents(t *testing.T) {
	m, _, _ := openShop(t, nil)
	if m == nil {
		return
	}
	requireOlder(t, m, false, 3)
	_, err := m.auditor.db.Exec(`UPDATE account SET cents = cents - 3, version = version + 1 WHERE customer = 7;
		UPDATE product SET stock = stock + 2, version = version + 1 WHERE id = 7`)
	require.NoError(t, err)
	requireOlder(t, m, true, 3)
	cents, pieces, err := m.auditor.missing(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 3, cents)
	require.EqualValues(t, 2, pieces)
}

func TestIsOlder(t *testing.T) {
	truth := []line{{1, 5, 100}, {2, 1, 7}}
	for _, c := range []struct {
		page  []line
		older bool
	}{
		{truth, false},
		{[]line{{2, 1, 7}, {1, 6, 90}, {3, 1, 1}}, false}, // changed since the database was read
		{[]line{{1, 4, 100}, {2, 1, 7}}, true},
		{[]line{{1, 5, 101}, {2, 1, 7}}, true},
		{[]line{{1, 5, 100}}, true},
	} {
		require.Equal(t, c.older, isOlder(c.page, truth), fmt.Sprint(c.page))
	}
}

// TestFates: whether the deposit is in the database afterwards, and whether the customer gets an error.
func TestFates(t *testing.T) {
	m, next, release := openShop(t, nil)
	if m == nil {
		return
	}
	release()
	for f, added := range map[fate]bool{arrives: true, stalls: true, unanswered: true, late: true, lost: false} {
		d := shop.Deposit{Customer: int64(f), ID: "a", Cents: 5}
		err := topUp(t, m, d, next, f)
		m.commits.underWay.Wait()
		require.Equal(t, f <= stalls, err == nil, f)
		balance := func() int64 {
			rows, err := m.auditor.rows(t.Context(), `SELECT customer, version, cents FROM account WHERE customer = $1`, d.Customer)
			require.NoError(t, err)
			return rows[0].amount - shopCents
		}
		require.Equal(t, added, balance() == 5, f)
		require.NoError(t, topUp(t, m, d, next, arrives))
		require.EqualValues(t, 5, balance(), f)
	}
}
