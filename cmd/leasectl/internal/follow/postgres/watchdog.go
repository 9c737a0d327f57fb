package postgres

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/admin/api"
)

// watchdog protects the database from the follower. It ends a session whose slot keeps too much log, and reports the
// harm that only an operator can cure. It has its own connection, so it also works while a session waits or cannot start.
type watchdog struct {
	*Database
	follower *follow.Follower

	conn      *pgx.Conn
	watched   *session // conn is as new as this session, so both have the same server
	oldest    string   // the id of the oldest transaction in the last round
	version   []api.Harm
	tables    []api.Harm
	tablesDue time.Time
	tablesOf  *catalog   // the session's, when the tables were read
	harms     []api.Harm // of the last round
	warned    loglimit.Limiter
}

const watchEvery = time.Second

// Watch implements follow.Database.
func (d *Database) Watch(ctx context.Context, f *follow.Follower) {
	w := &watchdog{Database: d, follower: f}
	defer w.disconnect()
	for nap.Sleep(ctx, watchEvery) == nil {
		s := w.current.Load()
		if s == nil {
			continue
		}
		if err := w.round(ctx, s); err != nil {
			w.disconnect()
			if ctx.Err() != nil || !s.hasSlot.Load() { // the session reports a database that is down
				continue
			}
			if omitted, ok := w.warned.Allow(time.Now()); ok {
				w.follower.Log.Warn("cannot check the kept log and the published tables", "error", render.OneLine(err), omitted)
			}
		}
	}
}

func (w *watchdog) disconnect() {
	if w.conn != nil {
		hangUp(w.conn.PgConn())
	}
	w.conn = nil
}

func (w *watchdog) round(ctx context.Context, s *session) (err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if w.watched != s || w.conn == nil {
		w.disconnect()
		if w.conn, err = w.connect(ctx); err != nil {
			return err
		}
		if w.version, err = untestedVersion(ctx, w.conn); err != nil {
			return err
		}
		w.watched = s
	}
	harms, err := w.watchLog(ctx, s)
	if err != nil {
		return err
	}
	began, due, known := time.Now(), w.tablesDue, s.catalog.Load()
	if known == w.tablesOf && s.hasSlot.Load() && s.waitsSince.Load() == nil && len(w.tables) == 0 { // the heartbeats would have found DDL
		due = due.Add(30 * time.Second)
	}
	if began.After(due) {
		if w.tables, err = rejectingTables(ctx, w.conn, w.Publication()); err != nil {
			return err
		}
		w.tablesOf = known
		w.tablesDue = began.Add(min(50*time.Since(began), 30*time.Second)) // thousands of partitions must not keep the server busy
	}
	w.report(ctx, slices.Concat(w.tables, harms, w.version))
	return nil
}

// watchLog limits the kept log, and names the transaction that makes it grow, or that the session waits for.
func (w *watchdog) watchLog(ctx context.Context, s *session) ([]api.Harm, error) {
	log, err := readKeptLog(ctx, w.conn, s.slot, w.MaxKeptLog)
	if err != nil {
		return nil, err
	}
	if log.bytes > log.limit {
		s.end(log.overLimit())
	}
	effect, before := log.String(), w.oldest
	switch since := s.waitsSince.Load(); {
	case log.large():
	case since != nil && time.Since(*since) > longWait:
		effect = "The follower cannot start until it ends, so the followed keys are not cached."
	default:
		return nil, nil
	}
	tx, err := oldestTransaction(ctx, w.conn)
	if tx == nil {
		return nil, err
	}
	w.oldest = tx.ID
	if tx.Seconds == nil && tx.ID != before { // it may have just begun
		return nil, nil
	}
	return []api.Harm{tx.harm(effect)}, nil
}

// report logs what is new, and tells the cluster.
func (w *watchdog) report(ctx context.Context, harms []api.Harm) {
	for _, h := range harms {
		if slices.ContainsFunc(w.harms, func(old api.Harm) bool { return old.Problem == h.Problem && old.SQL == h.SQL }) {
			continue
		}
		level := slog.LevelWarn
		if h.Critical {
			level = slog.LevelError
		}
		w.follower.Log.Log(ctx, level, h.Problem, "detail", h.Detail, "cure", h.Cure, "sql", h.SQL)
	}
	if w.follower.Report != nil && len(harms)+len(w.harms) > 0 {
		w.follower.Report(ctx, api.HarmReport{Namespace: w.Namespace, Harms: harms})
	}
	w.harms = harms
}
