package shop_test

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/docs/examples/shop"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestMain(m *testing.M) { os.Exit(database.Run(m)) }

// open returns a shop with three pencils at 100 and a customer with 250, or nil if the
// tests run without PostgreSQL.
func open(t *testing.T) (*shop.Shop, *sql.DB) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return nil, nil
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })

	fence := sqlfence.Postgres(db, sqlfence.Options{})
	s := shop.New(fence, clienttest.Start(t).Client(client.Options{Fencer: fence, Strict: true}))
	for range 2 { // the second time finds all there
		require.NoError(t, s.Install(t.Context(), db))
	}
	require.NoError(t, s.Offer(t.Context(), pencil))
	require.NoError(t, s.TopUp(t.Context(), shop.Deposit{Customer: 7, ID: "first", Cents: 250}))
	return s, db
}

var pencil = shop.Product{ID: 1, Category: "office", Name: "pencil", Cents: 100, Stock: 3}

// shows checks the three kinds of pages, read twice: the second time they come from the
// cache.
func shows(t *testing.T, s *shop.Shop, stock, cents int64) {
	t.Helper()
	for range 2 {
		p, err := s.Product(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, stock, p.Stock)
		list, err := s.Category(t.Context(), "office")
		require.NoError(t, err)
		require.Equal(t, []shop.Product{p}, list)
		a, err := s.Balance(t.Context(), 7)
		require.NoError(t, err)
		require.Equal(t, cents, a.Cents)
	}
}

func TestEveryPageFollowsAPurchase(t *testing.T) {
	s, _ := open(t)
	if s == nil {
		return
	}
	shows(t, s, 3, 250)
	order := shop.Order{Customer: 7, ID: "a", Product: 1, Pieces: 2}
	for range 2 { // sent again it is the same order
		placed, err := s.Buy(t.Context(), order)
		require.NoError(t, err)
		require.EqualValues(t, 200, placed.Cents)
		shows(t, s, 1, 50)
	}
	_, err := s.Buy(t.Context(), shop.Order{Customer: 7, ID: "b", Product: 1, Pieces: 2})
	require.ErrorIs(t, err, shop.ErrSoldOut)
	_, err = s.Buy(t.Context(), shop.Order{Customer: 7, ID: "b", Product: 1, Pieces: 1})
	require.ErrorIs(t, err, shop.ErrNoMoney)
	_, err = s.Buy(t.Context(), shop.Order{Customer: 8, ID: "b", Product: 1, Pieces: 1})
	require.ErrorIs(t, err, shop.ErrNoMoney, "he never had any")
	_, err = s.Buy(t.Context(), shop.Order{Customer: 7, ID: "b", Product: 2, Pieces: 1})
	require.ErrorIs(t, err, client.ErrNotFound)
	_, err = s.Buy(t.Context(), shop.Order{Customer: 7, ID: "b", Product: 1, Pieces: -1})
	require.Error(t, err, "the shop does not buy")
	shows(t, s, 1, 50)

	for range 2 {
		require.NoError(t, s.TopUp(t.Context(), shop.Deposit{Customer: 7, ID: "second", Cents: 50}))
		shows(t, s, 1, 100)
	}
	dearer := pencil
	dearer.Cents = 101
	require.NoError(t, s.Offer(t.Context(), dearer))
	shows(t, s, 1, 100)
	_, err = s.Buy(t.Context(), shop.Order{Customer: 7, ID: "b", Product: 1, Pieces: 1})
	require.ErrorIs(t, err, shop.ErrNoMoney)
	dearer.Category = "garden"
	require.ErrorIs(t, s.Offer(t.Context(), dearer), shop.ErrCategory)
}

func TestACartKeepsItsPieces(t *testing.T) {
	s, _ := open(t)
	if s == nil {
		return
	}
	cart, err := s.Cart(t.Context(), 7)
	require.NoError(t, err)
	require.Empty(t, cart)
	for range 2 {
		_, err := s.AddToCart(t.Context(), 7, pencil.ID)
		require.NoError(t, err)
	}
	_, err = s.AddToCart(t.Context(), 7, 2)
	require.ErrorIs(t, err, client.ErrNotFound)
	cart, err = s.Cart(t.Context(), 7)
	require.NoError(t, err)
	require.Equal(t, shop.Cart{pencil.ID: 2}, cart)
}

func TestALaggingReplicaShowsNoOldPage(t *testing.T) {
	if !database.Replicated.Wanted(t) {
		return
	}
	connect := func(dsn string) *sql.DB {
		db, err := sql.Open("pgx", dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		return db
	}
	own := database.Replicated.New(t)
	db := connect(own.DSN(""))
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	c := clienttest.Start(t).Client(client.Options{Fencer: fence})
	s := shop.New(fence, c)
	require.NoError(t, s.Install(t.Context(), db))
	require.NoError(t, s.Offer(t.Context(), pencil))
	require.NoError(t, s.TopUp(t.Context(), shop.Deposit{Customer: 7, ID: "first", Cents: 250}))
	fence.UseReplicas(connect(own.DSN(database.LaggingReplica(t))))

	_, err := s.Buy(t.Context(), shop.Order{Customer: 7, ID: "a", Product: 1, Pieces: 2})
	require.NoError(t, err)
	shows(t, s, 1, 50)
	require.NotZero(t, c.Stats().Replicas)
}

// TestMissingRowsAppear: the cache remembers that a row is missing, but only until the row is inserted.
func TestMissingRowsAppear(t *testing.T) {
	s, _ := open(t)
	if s == nil {
		return
	}
	ctx := t.Context()
	_, err := s.Balance(ctx, 8)
	require.ErrorIs(t, err, client.ErrNotFound)
	_, err = s.Product(ctx, 2)
	require.ErrorIs(t, err, client.ErrNotFound)
	for _, category := range []string{"garden", ""} {
		list, err := s.Category(ctx, category)
		require.NoError(t, err)
		require.Empty(t, list)
	}

	rake := shop.Product{ID: 2, Category: "garden", Name: "rake", Cents: 900, Stock: 1, Version: 1}
	require.NoError(t, s.Offer(ctx, rake))
	require.NoError(t, s.TopUp(ctx, shop.Deposit{Customer: 8, ID: "first", Cents: 5}))
	a, err := s.Balance(ctx, 8)
	require.NoError(t, err)
	require.EqualValues(t, 5, a.Cents)
	p, err := s.Product(ctx, 2)
	require.NoError(t, err)
	require.Equal(t, rake, p)
	list, err := s.Category(ctx, "garden")
	require.NoError(t, err)
	require.Equal(t, []shop.Product{rake}, list)
}

// TestASecondTryWaitsForTheFirst plays the schedule in Buy: a first attempt takes the last
// piece, and its COMMIT is still on its way when the customer retries.
func TestASecondTryWaitsForTheFirst(t *testing.T) {
	s, db := open(t)
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	first, err := db.BeginTx(ctx, nil)
	require.NoError(t, err)
	for _, statement := range []string{
		"INSERT INTO orders VALUES (7, 'a', 1, 2, 200)",
		"UPDATE product SET stock = 0, version = version + 1",
		"UPDATE account SET cents = 50, version = version + 1",
	} {
		_, err := first.ExecContext(ctx, statement)
		require.NoError(t, err)
	}
	type answer struct {
		shop.Order
		err error
	}
	second := make(chan answer, 1)
	go func() {
		o, err := s.Buy(ctx, shop.Order{Customer: 7, ID: "a", Product: 1, Pieces: 2})
		second <- answer{o, err}
	}()
	for waiting := false; !waiting; {
		require.NoError(t, db.QueryRowContext(ctx, "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)").Scan(&waiting))
	}
	require.NoError(t, first.Commit())
	got := <-second
	require.NoError(t, got.err)
	require.EqualValues(t, 200, got.Cents)
	shows(t, s, 0, 50)
}

func TestTheProductPageFollowsAPurchase(t *testing.T) {
	s, _ := open(t)
	if s == nil {
		return
	}
	pages := s.Pages()
	visit := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
	for range 2 {
		require.Contains(t, visit("/product/1").Body.String(), "3 in stock")
	}
	require.Equal(t, "Leasecache; hit", visit("/product/1").Header().Get("Cache-Status"))
	_, err := s.Buy(t.Context(), shop.Order{Customer: 7, ID: "a", Product: 1, Pieces: 2})
	require.NoError(t, err)
	require.Contains(t, visit("/product/1").Body.String(), "1 in stock")
	require.Equal(t, http.StatusNotFound, visit("/product/2").Code)
	require.Equal(t, http.StatusNotFound, visit("/product/x").Code)
}
