package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

const (
	// myHistory has the columns of myServer. MariaDB has no UUID, and skips that comment. FOR UPDATE locks nothing; see
	// startOnPrimary.
	myHistory = `SELECT concat_ws('/', @@global.server_id /*!50700 , @@server_uuid */),
		coalesce((SELECT floor(unix_timestamp(create_time)) FROM information_schema.tables
			WHERE table_schema = database() AND table_name = 'leasecache_fence'), -1),
		@@innodb_flush_log_at_trx_commit <> 1 OR @@log_bin AND @@sync_binlog <> 1, %s, @@read_only, @@autocommit FOR UPDATE`

	// myStartTime is exact, because both times are those of the statement's beginning.
	myStartTime = `(SELECT concat(unix_timestamp() - variable_value) FROM /*!80000 performance_schema.global_status */
		/*M! information_schema.global_status */ WHERE variable_name = 'Uptime')`
)

// myServer is what a server tells of its history.
type myServer struct {
	name    string
	created int64 // of the fence's table, which a restored dump changes, and on MariaDB a restored file too; -1 without the table
	// Nothing tells a crash from a clean restart. So each start counts, if the settings let a crash lose commits.
	isLossy bool
	started string

	readOnly, autocommit string
}

// ask reads the start time only if withStart is set, because the server gathers all its status for it.
func (s *myServer) ask(ctx context.Context, on rowQuerier, withStart bool) error {
	started := "0"
	if withStart {
		started = myStartTime
	}
	row := on.QueryRowContext(ctx, fmt.Sprintf(myHistory, started))
	return row.Scan(&s.name, &s.created, &s.isLossy, &s.started, &s.readOnly, &s.autocommit)
}

type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// myHistories has what the servers of one fence have told.
type myHistories struct {
	mu      sync.Mutex
	last    myServer // in a transaction, and so the primary
	created map[string]int64
}

// sign returns the number that identifies the server's history. It needs one statement while the server tells the same as before.
// Otherwise a transaction follows, which makes sure that it is the primary. A session that does not commit by itself always gets one,
// because the statement would leave one open.
func (m *mysql) sign(ctx context.Context) (uint64, error) {
	var found myServer
	last := m.histories.lastServer()
	if last.name != "" && !isOff(last.autocommit) && found.ask(ctx, m.db, last.isLossy) == nil && found == last {
		return m.histories.signOf(found), nil
	}
	err := m.read(ctx, func(tx Conn) error {
		if err := found.ask(ctx, tx, false); err != nil || !found.isLossy {
			return err
		}
		return found.ask(ctx, tx, true)
	})
	switch {
	case err != nil:
		return 0, err
	case found.created < 0:
		return 0, rules.NoTable(errors.New("it has no sign"))
	}
	return m.histories.signOf(found), nil
}

func (h *myHistories) lastServer() myServer {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last
}

// signOf returns the sign of a server's history. It uses the newest time of creation that the server has told. After a chown, each of
// MariaDB's open handles of the table may have another one.
func (h *myHistories) signOf(s myServer) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.created == nil {
		h.created = make(map[string]int64)
	}
	h.last = s
	h.created[s.name] = max(h.created[s.name], s.created)
	return rules.Sign(fmt.Sprint(s.name, "/", h.created[s.name], "/", s.started))
}
