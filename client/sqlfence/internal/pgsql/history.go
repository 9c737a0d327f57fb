package pgsql

import "context"

// tellsHistory has a row if the role may run currentHistory. Asking first leaves no error in the server's log. Aurora has these
// functions, but rejects those of the WAL.
const tellsHistory = `SELECT 1 FROM pg_proc WHERE proname IN ('pg_walfile_name', 'pg_current_wal_lsn', 'pg_stat_get_archiver')
	AND pronamespace = 'pg_catalog'::regnamespace AND has_function_privilege(oid, 'EXECUTE') AND to_regproc('aurora_version') IS NULL
	HAVING count(*) = 3`

// currentHistory has the timeline, which a promotion changes, and the beginning of the archiver's statistics. A clean restart keeps
// those, and each recovery resets them, whether from a crash or from a base backup.
const currentHistory = `SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) || '/' || coalesce(extract(epoch FROM stats_reset)::text, '')
	FROM pg_stat_get_archiver()`

// History is a fencing.Historian. Its function reads on the primary.
type History struct{ Read ReadFunc }

// History implements fencing.Historian.
func (h *History) History(ctx context.Context) (history string, _ error) {
	err := h.Read(ctx, func(run Session) error {
		allowed, err := run.Exec(ctx, tellsHistory)
		if err != nil || allowed == 0 {
			return err
		}
		found, err := run.Query(ctx, currentHistory)
		if err == nil && len(found) > 0 {
			history = found[0][0]
		}
		return err
	})
	return history, err
}
