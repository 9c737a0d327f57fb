package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/internal/nap"
)

// snapshot says which transactions had ended at one time.
type snapshot struct {
	xmin, xmax int64
	running    []int64
}

// showsAll reports whether all commits are visible in the snapshot. Their ids lack the upper half, as in the log.
func (s *snapshot) showsAll(commits []follow.Commit) bool {
	return !slices.ContainsFunc(commits, func(c follow.Commit) bool {
		xid := s.xmax + int64(int32(uint32(c.Number)-uint32(s.xmax)))
		return xid >= s.xmax || slices.Contains(s.running, xid)
	})
}

// addsOnly reports whether at most one given transaction has ended since an earlier snapshot. Comparing xmax is not enough:
//
//	1 DDL begins. 2 A heartbeat raises xmax above it. 3 The DDL commits.
func (s *snapshot) addsOnly(before *snapshot, own int64) bool {
	ended := func(xid int64) bool { return xid != own && !slices.Contains(s.running, xid) }
	for xid := before.xmax; xid < s.xmax; xid++ {
		if ended(xid) {
			return false
		}
	}
	return !slices.ContainsFunc(before.running, ended)
}

func awaitSnapshot(ctx context.Context, conn *pgx.Conn, good func(*snapshot) bool) (*snapshot, error) {
	const query = `SELECT pg_snapshot_xmin(s)::text::bigint, pg_snapshot_xmax(s)::text::bigint, ARRAY(SELECT pg_snapshot_xip(s)::text::bigint)
		FROM pg_current_snapshot() s`
	for began := time.Now(); ; {
		var s snapshot
		limited, cancel := context.WithTimeout(ctx, queryTimeout)
		err := conn.QueryRow(limited, query).Scan(&s.xmin, &s.xmax, &s.running)
		cancel()
		if err != nil || good(&s) {
			return &s, err
		}
		if err := nap.Exactly(ctx, min(time.Since(began)/4, 100*time.Millisecond)); err != nil {
			return nil, err
		}
	}
}

// awaitOlderTransactions waits for all write transactions that are open now. It holds no snapshot meanwhile.
func awaitOlderTransactions(ctx context.Context, conn *pgx.Conn) error {
	limited, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var own int64 // a snapshot alone does not list the running transactions above its xmax
	const query = "SELECT pg_current_xact_id()::text::bigint FROM set_config('synchronous_commit', 'local', true)"
	if err := conn.QueryRow(limited, query).Scan(&own); err != nil {
		return err
	}
	var wrong error
	_, err := awaitSnapshot(ctx, conn, func(s *snapshot) bool {
		wrong = checkSettings(ctx, conn) // this may take hours, and the stream may already run
		return s.xmin > own || wrong != nil
	})
	return cmp.Or(err, wrong)
}
