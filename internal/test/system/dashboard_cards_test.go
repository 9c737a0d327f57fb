package system

import (
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	cacheclient "github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestDashboardOfAShop(t *testing.T) {
	process.NeedsCluster(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	w := followed.New(t, database.Postgres, "CREATE TABLE book (id int PRIMARY KEY, cents int); INSERT INTO book VALUES (1, 100)")
	w.WithThreeNodes()
	leasectl(t, w.Start().Node, "durable", "add", followed.Namespace+"cart:")
	c := w.Client(cacheclient.Options{})
	db, err := sqlcache.Open(c, "pgx", w.Server.DSN("postgres"), sqlcache.Options{})
	require.NoError(t, err)
	defer db.Close()
	carts := store.New[int, string](c, "cart", time.Hour)
	require.NoError(t, carts.Set(t.Context(), 7, "a book"))
	b.Open(w.Node.URL("/"))

	const query = "SELECT cents FROM book WHERE id = $1"
	const hasAll = "$('#changes td') && $('#stores td') && $('#connectors').textContent && " +
		"parseFloat($('#kinds [data-label=Hits]')?.textContent) > 0"
	for deadline := time.Now().Add(patience); b.Eval("Boolean("+hasAll+")") != true && time.Now().Before(deadline); {
		for range 100 {
			require.NoError(t, db.QueryRowContext(t.Context(), query, 1).Scan(new(int)))
			_, err := carts.Get(t.Context(), 7)
			require.NoError(t, err)
		}
		_, err := db.ExecContext(t.Context(), "UPDATE book SET cents = cents + 1")
		require.NoError(t, err)
	}
	b.Await(hasAll)
	b.Shows("#kinds", "select cents from book where id = ?")
	b.Shows("#kinds [data-label='Changed by']", "book")
	b.Shows("#changes td", "book")
	b.Shows("#stores td", followed.Namespace+"cart:")
	b.Shows("#stores [data-label=Writes]", "1")

	const n1 = "[data-node=n1] "
	b.Shows(n1+"[data-label=Followers]", "1")
	b.Shows(n1+"[data-label=Lag]", "s")
	b.Shows(n1+"[data-label=Durable]", "% of")
	b.Shows(n1+"[data-label=Backups]", "all")
	b.Type("#key", followed.Namespace+"cart:7"+browser.Enter)
	b.Shows("#inspected", "Durableyes, with a backup on n")
	require.NotRegexp(t, `NaN|undefined|\[object`, b.Eval("document.body.innerText"))
	require.Empty(t, b.Errors())

	w.KillFollower()
	b.Shows(n1+"[data-label='Proof age']", "none for")
	b.Shows("#findings", "follow run")
	b.Phone(375)
	b.Await("document.documentElement.scrollWidth == 375")
}
