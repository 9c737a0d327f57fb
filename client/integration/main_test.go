// Package integration has the client's tests that need an SQL database. They stand apart so that `make test` need not compile SQLite
// and the drivers.
package integration

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestMain(m *testing.M) {
	database.SideBySide(8)
	database.StartEarly(database.Postgres, database.MariaDB)
	goleak.VerifyTestMain(exiting{m})
}

// exiting stops the database servers of the tests before goleak looks for leaks.
type exiting struct{ m *testing.M }

func (e exiting) Run() int { return database.Run(e.m) }

func testCtx(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func fail(context.Context, string) (client.Value, error) {
	return client.Value{}, errors.New("must not be loaded")
}
