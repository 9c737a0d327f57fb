package writercrash

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// A process with these variables is a writer. It reads orders from its standard input: lines with the id of a product
// and the steps at which to wait, separated by commas. It writes
//
//	at STEP         it waits for an empty line
//	committed N     the database has confirmed version N; the server has not been notified
//	done OUTCOME    it waits for the next order
const (
	cacheVariable  = "LEASECACHE_DEATHS_CACHE"
	sourceVariable = "LEASECACHE_DEATHS_SOURCE"
)

// intent is the length of a writer's intents.
const intent = time.Second

// writer is the state of a writer in its own process.
type writer struct {
	orders *bufio.Scanner

	mu    sync.Mutex // held while the writer waits
	steps []string   // at which it will wait
}

func write() error {
	w := &writer{orders: bufio.NewScanner(os.Stdin)}
	var d net.Dialer
	c, err := client.New(client.Options{
		Addr: os.Getenv(cacheVariable), Intent: intent, RetryFor: time.Second, SettleTimeout: time.Second,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return w.watch(d.DialContext(ctx, "tcp", addr))
		},
	})
	if err != nil {
		return err
	}
	source, err := pgx.ParseConfig(os.Getenv(sourceVariable))
	if err != nil {
		return err
	}
	source.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return w.watch(d.DialContext(ctx, network, addr))
	}
	db := stdlib.OpenDB(*source)
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	for w.orders.Scan() {
		id, steps, _ := strings.Cut(w.orders.Text(), " ")
		n, err := strconv.Atoi(id)
		if err != nil {
			return err
		}
		_ = db.Ping() // on a busy machine, reconnecting may take longer than an intent
		w.waitAt(strings.Split(steps, ","))
		err = update(c, fence, n)
		w.waitAt(nil)
		fmt.Println("done", outcome(err))
	}
	return w.orders.Err()
}

// update increases the version of a product. Half of the products are updated in a transaction that ignores the end of
// its context, so that only the fence can prevent the COMMIT.
func update(c *client.Client, fence *sqlfence.Fence, id int) error {
	return c.Update(context.Background(), []string{product(id)}, func(ctx context.Context, in client.Intents) error {
		if id%2 == 0 {
			ctx = context.WithoutCancel(ctx)
		}
		var version int64
		err := fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
			const asText = pgx.QueryExecModeExec // by which watched recognises the statement
			return tx.QueryRowContext(ctx, "UPDATE product SET version = version + 1 WHERE id = $1 RETURNING version", asText, id).Scan(&version)
		})
		if err == nil {
			fmt.Println("committed", version)
		}
		return err
	}, client.WithAttempts(1))
}

const fencedOff = "fenced off"

func outcome(err error) string {
	var unknown *client.OutcomeUnknownError
	switch {
	case err == nil:
		return "committed"
	case errors.As(err, &unknown):
		return "unknown"
	case errors.Is(err, client.ErrFenced):
		return fencedOff
	case client.IsRolledBack(err):
		return "rolled back"
	case errors.Is(err, client.ErrIntentUnavailable):
		return "no intent"
	}
	return "error: " + err.Error()
}

func (w *writer) watch(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return watched{c, w.at}, nil
}

// waitAt sets the steps, once the writer does not wait.
func (w *writer) waitAt(steps []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.steps = steps
}

func (w *writer) at(step string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.steps) == 0 || w.steps[0] != step {
		return
	}
	w.steps = w.steps[1:]
	fmt.Println("at", step)
	w.orders.Scan()
}
