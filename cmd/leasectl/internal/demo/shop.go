package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	random "math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/docs/examples/shop"
	"github.com/leasecache/leasecache/shard/single"
)

// Shop is the result of the application in docs/examples/shop, under faults.
type Shop struct {
	DurationMS    int64  `json:"duration_ms"`
	Customers     int    `json:"customers"` // at the same time, like Cashiers and Readers
	Cashiers      int    `json:"cashiers"`
	Readers       int    `json:"readers"`
	Orders        int64  `json:"orders"`
	Refused       int64  `json:"refused"` // orders: sold out, or no money left
	Deposits      int64  `json:"deposits"`
	SentAgain     int64  `json:"sent_again"`      // orders and deposits that were retried
	Stalled       int64  `json:"stalled_commits"` // for longer than their intents
	Broken        int64  `json:"broken_commits"`  // the connection broke before the reply
	Restarts      int64  `json:"server_restarts"`
	Reads         int64  `json:"reads"` // of balances, products and lists of products
	Hits          int64  `json:"hits"`  // of Reads: from the cache
	Older         int64  `json:"older_than_database"`
	CentsMissing  int64  `json:"cents_missing"` // or too many
	PiecesMissing int64  `json:"pieces_missing"`
	Errors        int64  `json:"errors"` // of reads
	FirstError    string `json:"first_error,omitempty"`
	Kept          bool   `json:"kept"`
}

const (
	shopCustomers = 200
	shopProducts  = 100
	shopShelves   = 10                     // categories
	shopCents     = 100_000                // of each customer at the start
	shopStock     = 1000                   // of each product at the start
	shopFault     = 250 * time.Millisecond // between two COMMITs with a fault
	shopIntent    = time.Second
	shopPause     = 1200 * time.Millisecond // of a COMMIT, longer than its intents
	shopPatience  = 30 * time.Second        // of a customer who retries a request
)

// market is the shop with its server, its database, its customers and its auditor.
type market struct {
	dir, addr string                      // of the server
	stop      func(context.Context) error // stops the server
	commits   *commits
	shop      *shop.Shop     // for customers and cashiers
	cache     *client.Client // the auditor's, as on another machine

	mu      sync.Mutex // guards result and the auditor's books
	result  Shop
	auditor auditor
}

// openMarket creates all of it. Readers fence with fencer or, if that is nil, with the shop's fence.
func openMarket(ctx context.Context, o Options, conns int, c *commits, fencer client.Fencer, made *removals) (*market, error) {
	cfg, _, err := createSchema(ctx, o.Postgres, made)
	if err != nil {
		return nil, err
	}
	dir, err := made.tempDir(o.tempDir)
	if err != nil {
		return nil, err
	}
	m := &market{dir: filepath.Join(dir, "data"), addr: "127.0.0.1:0", commits: c}
	if err := m.start(); err != nil {
		return nil, err
	}
	made.add(func(ctx context.Context) error { return m.stop(ctx) })

	truth := made.pool(sql.OpenDB(stdlib.GetConnector(*cfg)), 8)
	c.Connector = stdlib.GetConnector(*cfg)
	db := made.pool(sql.OpenDB(c), conns)
	made.add(func(context.Context) error { c.underWay.Wait(); return nil })
	fence := sqlfence.Postgres(db, sqlfence.Options{LockTimeout: shopPause / 4})
	if fencer == nil {
		fencer = fence
	}
	var caches [2]*client.Client
	for i := range caches {
		if caches[i], err = client.New(client.Options{Addr: m.addr, Fencer: fencer, Intent: shopIntent}); err != nil {
			return nil, err
		}
		made.add(func(context.Context) error { return caches[i].Close() })
	}
	m.shop, m.cache = shop.New(fence, caches[0]), caches[1]
	m.auditor.db, m.auditor.shop = truth, shop.New(fence, m.cache)
	if err := m.shop.Install(ctx, truth); err != nil {
		return nil, err
	}
	if err := m.auditor.open(ctx); err != nil {
		return nil, err
	}
	const all = `SELECT FROM orders JOIN account USING (customer) JOIN product ON product.id = orders.product`
	return m, errors.Join(warmUp(ctx, truth, all), warmUp(ctx, db, all))
}

// start starts the server, which records on disk that there were writers. It then warns about them after each restart, so only errors
// are logged.
func (m *market) start() (err error) {
	m.stop = func(context.Context) error { return nil }
	keeper, err := single.Open(m.dir, single.Options{})
	addr, stop, err := serve(keeper, err, m.addr, slog.LevelError)
	if err == nil {
		m.addr, m.stop = addr, stop
	}
	return err
}

// runShop runs the application with many customers.
func runShop(ctx context.Context, o Options, made *removals) (*Shop, error) {
	// A read costs two queries, so there are fewer readers than in the modes.
	people := Shop{DurationMS: o.Duration.Milliseconds(), Customers: 2 * o.Writers, Cashiers: (o.Writers + 1) / 2, Readers: (o.Readers + 3) / 4}
	c := &commits{next: fates(shopFault), pause: func() { time.Sleep(shopPause) }}
	m, err := openMarket(ctx, o, people.Customers+people.Cashiers+people.Readers, c, nil, made)
	if err != nil {
		return nil, err
	}
	m.result = people
	r := &m.result
	stop := showProgress(o.Progress, "shop", o.Duration, func() (reads, stale int64) {
		m.record(func() { reads, stale = r.Reads, r.Older })
		return reads, stale
	})
	err = m.run(ctx, o)
	stop()
	if err != nil {
		return nil, err
	}
	r.Stalled, r.Broken, r.Hits = c.stalled.Load(), c.broken.Load(), int64(m.cache.Stats().Hits)
	if r.CentsMissing, r.PiecesMissing, err = m.auditor.missing(ctx); err != nil {
		return nil, err
	}
	// A run without orders or hits proves nothing.
	r.Kept = r.Orders > 0 && r.Hits > 0 && r.Older == 0 && r.CentsMissing == 0 && r.PiecesMissing == 0
	return r, nil
}

// fates returns a function that gives one COMMIT in each interval a fault, of each kind in turn.
func fates(interval time.Duration) func() fate {
	var mu sync.Mutex
	last, f := time.Now(), lost
	return func() fate {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) < interval {
			return arrives
		}
		last = time.Now()
		f = f%lost + 1
		return f
	}
}

// run returns after the duration, when every order is settled and all pages were checked once more. Halfway the server restarts.
func (m *market) run(ctx context.Context, o Options) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	end := time.Now().Add(o.Duration)
	var wg sync.WaitGroup
	start := func(n int, pause Delay, do func(context.Context) error) {
		for range n {
			wg.Go(func() {
				for ctx.Err() == nil && time.Now().Before(end) {
					if err := do(ctx); err != nil {
						fail(err)
					}
					time.Sleep(pause.draw())
				}
			})
		}
	}
	start(m.result.Readers, o.Delays.Think, func(ctx context.Context) error {
		m.look(ctx, random.Int64N(shopCustomers), random.Int64N(shopProducts))
		return nil
	})
	start(m.result.Customers, o.Delays.WriterThink, m.buy)
	start(m.result.Cashiers, o.Delays.WriterThink, m.pay)
	wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-time.After(o.Duration / 2):
			stopping, cancel := detached(ctx)
			defer cancel()
			if err := errors.Join(m.stop(stopping), m.start()); err != nil {
				fail(fmt.Errorf("restart the server: %w", err))
			}
			m.record(func() { m.result.Restarts++ })
		}
	})
	wg.Wait()
	m.commits.underWay.Wait()
	for id := range int64(max(shopCustomers, shopProducts)) {
		m.look(ctx, id%shopCustomers, id%shopProducts)
	}
	return context.Cause(ctx)
}

func (m *market) record(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// buy places an order, and enters its result in the auditor's books.
func (m *market) buy(ctx context.Context) error {
	order := shop.Order{Customer: random.Int64N(shopCustomers), ID: rand.Text(), Product: random.Int64N(shopProducts), Pieces: 1 + random.Int64N(3)}
	var placed shop.Order
	err := m.retry(ctx, func() (err error) {
		placed, err = m.shop.Buy(ctx, order)
		return err
	})
	if !settled(err) {
		return fmt.Errorf("an order was not settled: %w", err)
	}
	m.record(func() {
		if err != nil {
			m.result.Refused++
			return
		}
		m.result.Orders++
		m.auditor.accounts[order.Customer] -= placed.Cents
		m.auditor.stocks[order.Product] -= order.Pieces
		m.auditor.takings += placed.Cents
	})
	return nil
}

// pay makes a deposit, and enters it in the auditor's books.
func (m *market) pay(ctx context.Context) error {
	d := shop.Deposit{Customer: random.Int64N(shopCustomers), ID: rand.Text(), Cents: 100 + random.Int64N(10_000)}
	if err := m.retry(ctx, func() error { return m.shop.TopUp(ctx, d) }); err != nil {
		return fmt.Errorf("a deposit was not settled: %w", err)
	}
	m.record(func() {
		m.result.Deposits++
		m.auditor.accounts[d.Customer] += d.Cents
	})
	return nil
}

// retry sends a request until its outcome is known, as a browser does for a customer.
func (m *market) retry(ctx context.Context, request func() error) error {
	for end := time.Now().Add(shopPatience); ; {
		err := request()
		if settled(err) || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
		m.record(func() { m.result.SentAgain++ })
		time.Sleep(5 * time.Millisecond)
	}
}

// settled reports whether the shop has accepted or rejected a request.
func settled(err error) bool {
	return err == nil || errors.Is(err, shop.ErrSoldOut) || errors.Is(err, shop.ErrNoMoney)
}

// look checks the pages of a customer and of a product.
func (m *market) look(ctx context.Context, customer, product int64) {
	for _, check := range m.auditor.pages(ctx, customer, product) {
		older, err := check()
		if ctx.Err() != nil {
			return
		}
		m.record(func() {
			r := &m.result
			if err != nil {
				r.Errors++
				r.FirstError = cmp.Or(r.FirstError, err.Error())
				return
			}
			r.Reads++
			if older {
				r.Older++
			}
		})
	}
}

// text writes the shop's part of the report.
func (s *Shop) text(b *strings.Builder, p painter) {
	fmt.Fprintf(b, "\nThe shop of docs/examples/shop: %d customers, %d cashiers, %d readers, %s\n",
		s.Customers, s.Cashiers, s.Readers, time.Duration(s.DurationMS)*time.Millisecond)
	number := func(n int64) cell { return cell{text: thousands(n)} }
	for _, row := range []struct {
		name  string
		value cell
		note  string
	}{
		{"orders", number(s.Orders), thousands(s.Refused) + " more refused: sold out, or no money left"},
		{"deposits", number(s.Deposits), ""},
		{"what went wrong", number(s.Stalled + s.Broken + s.Restarts), fmt.Sprintf(
			"%s COMMITs stalled beyond their intents, the connection broke in %s, %d restart of the server", thousands(s.Stalled), thousands(s.Broken), s.Restarts)},
		{"sent again", number(s.SentAgain), "by customers whose request had an unknown outcome"},
		{"pages read", number(s.Reads), "balances, products, lists of products; from the cache: " + thousands(s.Hits)},
		{"older than database", count(s.Older, true), "than the rows in PostgreSQL before the page was requested"},
		{"cents missing", count(s.CentsMissing, true), "or too many: compared with the replies to customers, by account"},
		{"pieces missing", count(s.PiecesMissing, true), "from the stock, the same way"},
		{"errors", count(s.Errors, false), s.FirstError},
	} {
		b.WriteString(strings.TrimRight(fmt.Sprintf("  %-19s%s  %s", row.name, p.right(row.value, 12), wrap(row.note, 63, 35)), " ") + "\n")
	}
}
