package pgsql

// The statements of Catalog.

// The first question.
const (
	// catalogueWasRead has a row unless the session's counters show no search in pg_class, pg_namespace or pg_inherits.
	// A migration makes each session forget the tables, schemas and plans that it changes, so their next use needs such a
	// search. The numbers are the fixed ids of the first two catalogues, and of the indexes that the server searches.
	//
	// The counters begin at zero when the session reports them, which PostgreSQL up to 18 does only between transactions. JIT
	// would take 0.2 s for the statements that follow, if the loader has switched off a kind of scan.
	catalogueWasRead = `SELECT set_config('jit', 'off', true)
		WHERE pg_stat_get_xact_numscans(1259) + pg_stat_get_xact_numscans(2662) + pg_stat_get_xact_numscans(2663)
			+ pg_stat_get_xact_numscans(2615) + pg_stat_get_xact_numscans(2684) + pg_stat_get_xact_numscans(2187) > 0
		OR current_setting('track_counts') <> 'on' OR current_setting('server_version_num')::integer >= 190000`

	// flushCounters lets the next load of the session begin at zero. Without it, as before PostgreSQL 15, that takes up
	// to a second.
	flushCounters = `SELECT pg_stat_force_next_flush()`

	// describeServer tells whether the catalogue has more than some hundred tables, and whether flushCounters works.
	describeServer = `SELECT (pg_relation_size('pg_catalog.pg_attribute') > 2097152)::integer,
		(has_function_privilege(to_regproc('pg_catalog.pg_stat_force_next_flush')::oid, 'EXECUTE') IS TRUE)::integer`
)

// The second question.
const (
	// currtid2 returns the place of a row's newest committed version. For a deleted row it returns the old place, but the
	// catalogue's cache no longer knows that relation.
	relationChanged = `c.xmax <> '0'
		AND (currtid2('pg_catalog.pg_class', c.ctid) <> c.ctid OR pg_table_is_visible(c.oid) IS NULL)`
	viewChanged   = `r.xmax <> '0' AND currtid2('pg_catalog.pg_rewrite', r.ctid) <> r.ctid`
	schemaChanged = `n.xmax <> '0' AND currtid2('pg_catalog.pg_namespace', n.ctid) <> n.ctid`
	columnChanged = `a.xmax <> '0' AND currtid2('pg_catalog.pg_attribute', a.ctid) <> a.ctid`

	// anyEnded is false if no writer has ended since the snapshot. age counts the ids that were given out since, unless this
	// transaction has one. A standby's snapshot does not list the writers that were running.
	anyEnded = `(SELECT txid_current_if_assigned() IS NOT NULL
		OR pg_is_in_recovery() AND txid_snapshot_xmin(s) < next
		OR EXISTS (
			SELECT FROM (SELECT txid_snapshot_xip(s)
				UNION ALL SELECT generate_series(next, next + age((next % 4294967296)::text::xid) - 1)) AS w (id)
			WHERE txid_status(id) IS DISTINCT FROM 'in progress')
		FROM txid_current_snapshot() AS s, txid_snapshot_xmax(s) AS next)`

	changedAmongAll = `SELECT oid FROM (
		SELECT c.oid FROM pg_class c WHERE c.oid >= 16384 AND c.relpersistence <> 't' AND ` + relationChanged + `
		UNION ALL SELECT attrelid
			FROM (SELECT attrelid, xmax, ctid FROM pg_attribute WHERE attrelid >= 16384 AND attnum > 0 ORDER BY attrelid) a
			WHERE ` + columnChanged + `
		UNION ALL SELECT ev_class FROM pg_rewrite r WHERE ` + viewChanged + `
		UNION ALL SELECT unnest(ARRAY(SELECT oid FROM pg_class WHERE relnamespace = n.oid))
			FROM pg_namespace n WHERE ` + schemaChanged + `
		OFFSET 0) AS changed WHERE ` + anyEnded

	// changedAmongLocked also counts a relation that the snapshot lacks. Its subqueries are scalar, so that they always
	// use the indexes. It looks at former children too, because the server releases the locks of an outdated generic plan.
	// NO INHERIT changes only the columns of such a child.
	changedAmongLocked = `SELECT relation
		FROM (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid() AND relation >= 16384 OFFSET 0) AS l
		WHERE ` + anyEnded + ` AND (
		SELECT ` + relationChanged + `
			OR (SELECT ` + schemaChanged + ` FROM pg_namespace n WHERE n.oid = c.relnamespace)
			OR (SELECT count(*) > 0 FROM pg_attribute a WHERE a.attrelid = relation AND ` + columnChanged + `)
			OR c.relkind = 'v' AND (SELECT ` + viewChanged + `
				FROM pg_rewrite r WHERE r.ev_class = relation AND r.rulename = '_RETURN')
			OR c.relhassubclass AND (SELECT count(*) > 0 FROM pg_inherits i WHERE i.inhparent = relation AND i.xmax <> '0'
				AND ((SELECT ` + relationChanged + ` FROM pg_class c WHERE c.oid = i.inhrelid)
					OR (SELECT count(*) > 0 FROM pg_attribute a WHERE a.attrelid = i.inhrelid AND ` + columnChanged + `)))
		FROM pg_class c WHERE c.oid = relation) IS NOT FALSE`
)

// definitionsOf returns an SQL expression for the third question. It digests what decides which rows some relations show. That leaves
// out rights, statistics, storage options, constraints and indexes.
func definitionsOf(ids string) string {
	return `(SELECT encode(sha256(textsend(coalesce(string_agg(ROW(
			c.oid, c.relname, c.relkind, c.relfilenode, c.relrowsecurity, c.relforcerowsecurity,
			(SELECT nspname FROM pg_namespace WHERE oid = c.relnamespace),
			ARRAY(SELECT ROW(attname, atttypid, atttypmod, attcollation)::text
				FROM pg_attribute WHERE attrelid = c.oid ORDER BY attnum),
			ARRAY(SELECT xmin::text FROM pg_rewrite WHERE ev_class = c.oid ORDER BY oid),
			ARRAY(SELECT ROW(inhparent, inhrelid, xmin)::text
				FROM pg_inherits WHERE c.oid IN (inhparent, inhrelid) ORDER BY inhparent, inhrelid)
		)::text, '' ORDER BY c.oid), ''))), 'hex')
		FROM pg_class c WHERE c.oid = ANY (` + ids + `) AND c.relkind NOT IN ('i', 'I'))`
}
