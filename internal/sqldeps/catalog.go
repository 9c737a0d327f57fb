package sqldeps

// These are expressions in SQL. They need no rights, wait for no lock on a table, and give the same result for every role.
const (
	// Identity names the database. It is the same after a failover, and differs for a restored dump.
	Identity = `(SELECT system_identifier || '/' || oid FROM pg_control_system(), pg_database WHERE datname = current_database())`

	// Server names the running server. Unlike Identity, it differs between a primary and its standby.
	Server = `extract(epoch FROM pg_postmaster_start_time())::text`

	// ExtensionSettings is a JSON object with the defaults of the settings that the session's libraries have defined, and that may change a result.
	// SessionState has those of pg_trgm.
	ExtensionSettings = `(SELECT coalesce(json_object_agg(name, coalesce(boot_val, '')), '{}')::text FROM pg_settings
		WHERE name ~ '^[[:alnum:]_]+[.][[:alnum:]_.]+$' AND name !~ '^(pg_trgm|plpgsql|auto_explain|pg_stat_statements|pgaudit)[.]' AND context IN ('user', 'superuser'))`

	// SearchPath is a number for the database and the schemas in which this session looks up names. Unlike the others, it depends on the role.
	SearchPath = `hashtextextended(current_database() || current_schemas(false)::text, 0)`

	// SessionState has all by which two connections can get different results for a statement that is not refused. It is NULL on a replica, and
	// beside temporary objects. It depends on the role too.
	SessionState = `CASE WHEN NOT pg_is_in_recovery() AND (pg_my_temp_schema() = 0
			OR NOT EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = pg_my_temp_schema()))
		THEN ROW(` + Identity + `, current_user,
			ARRAY(SELECT current_setting(name) FROM unnest('{search_path, TimeZone, timezone_abbreviations, DateStyle, IntervalStyle, extra_float_digits,
				bytea_output, client_encoding, lc_monetary, lc_numeric, lc_time, default_text_search_config, standard_conforming_strings, backslash_quote,
				transform_null_equals, array_nulls, quote_all_identifiers, xmlbinary, xmloption, gin_fuzzy_search_limit}'::text[]) name),
			ARRAY(SELECT coalesce(nullif(current_setting('pg_trgm.' || kind || 'similarity_threshold', true), ''), usual)
				FROM (VALUES ('', '0.3'), ('word_', '0.6'), ('strict_word_', '0.5')) thresholds(kind, usual)))::text END`

	// LoaderSession is a digest of what decides the rows that a statement returns. Unlike SessionState, it is the same
	// for all drivers.
	LoaderSession = `left(encode(sha256(convert_to(ROW(current_user, ` + SearchPath + `, ARRAY(SELECT current_setting(name)
		FROM unnest('{TimeZone, IntervalStyle, lc_monetary, lc_numeric, lc_time, default_text_search_config}'::text[]) name))::text,
		'UTF8')), 'hex'), 20)`

	// NameOfRoot has the bytes of the name of the table c, whatever the connection's encoding is. A partition has the name of its root.
	NameOfRoot = `(SELECT convert_to(nspname || '.' || relname, current_setting('server_encoding')) FROM pg_class root
		JOIN pg_namespace n ON n.oid = relnamespace WHERE root.oid = coalesce(pg_partition_root(c.oid)::oid, c.oid))`

	// LoggedAsNull is a condition on a row of pg_attribute. PostgreSQL 15 before 15.6, and 16 before 16.2, send NULL as the old value of a row
	// that is older than a column with a default.
	LoggedAsNull = `(atthasmissing AND current_setting('server_version_num')::int <@ '{[150000, 150006), [160000, 160002)}'::int4multirange)`

	// CatalogVersion is a text that changes with all DDL that can change what a cached statement reads or returns, and with some more. $1 is the
	// publication. Released clients compare it with the announcement, so its result must stay as it is.
	//
	// It takes the xmin of a catalog's row, which a change and its undoing do not restore. Of a relation that no cached statement reads, only
	// the name counts, because that may hide another. So VACUUM, ANALYZE, temporary tables and the refresh of a materialized view leave it as
	// it is. An index counts if it can give a column markers, or is unique, because a plan may rely on that. The oids from 16384 on are those of the users' objects.
	CatalogVersion = `(WITH own AS (SELECT xmin, oid FROM pg_publication WHERE pubname = $1::text::name),
		members AS (SELECT oid, prrelid FROM pg_publication_rel WHERE prpubid = (SELECT oid FROM own)),
		relations AS (SELECT xmin, oid, relname, relnamespace, relkind, relispartition, relreplident,
				relkind IN ('p', 'v', 'c') OR oid IN (SELECT prrelid FROM members) AS counts
			FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't' AND relkind NOT IN ('i', 'I', 't'))
	SELECT coalesce(bit_xor(hashtextextended(state, id::int8 * 65536 + part)), 0)::text FROM (
		SELECT oid, 0, CASE WHEN counts OR relispartition THEN xmin::text ELSE relnamespace || '.' || relname END FROM relations
		UNION ALL SELECT attrelid, attnum, xmin::text FROM pg_attribute
			WHERE attrelid = ANY (ARRAY(SELECT oid FROM relations WHERE counts OR relispartition)) AND attnum > 0
		UNION ALL SELECT oid, -1, xmin::text FROM pg_rewrite WHERE ev_class = ANY (ARRAY(SELECT oid FROM relations WHERE relkind = 'v'))
		UNION ALL SELECT inhrelid, -100 - inhseqno, xmin::text FROM pg_inherits WHERE inhrelid IN (SELECT oid FROM relations)
		UNION ALL SELECT indexrelid, -15, i.xmin::text FROM pg_index i JOIN relations ON oid = indrelid
			WHERE (counts OR relispartition) AND (indisunique OR relreplident = 'f')
		UNION ALL SELECT setrole, -13, setdatabase || ' ' || xmin::text FROM pg_db_role_setting
		UNION ALL SELECT member, -14, roleid || ' ' || xmin::text FROM pg_auth_members
		` + otherObjects + publicationComment + lastObjects

	otherObjects = `UNION ALL SELECT oid, -2, xmin::text FROM pg_type WHERE oid >= 16384 AND typtype IN ('d', 'e', 'r')
		UNION ALL SELECT oid, -3, xmin::text FROM pg_enum
		UNION ALL SELECT oid, -4, xmin::text FROM pg_proc WHERE oid >= 16384
		UNION ALL SELECT oid, -5, xmin::text FROM pg_operator WHERE oid >= 16384
		UNION ALL SELECT oid, -6, xmin::text FROM pg_cast WHERE oid >= 16384
		UNION ALL SELECT oid, -7, xmin::text FROM pg_namespace WHERE nspname NOT LIKE 'pg\_%'
		UNION ALL SELECT oid, -8, xmin::text FROM pg_collation WHERE oid >= 16384
		UNION ALL SELECT oid, -9, xmin::text FROM pg_ts_dict
		UNION ALL SELECT mapcfg, maptokentype * 256 + mapseqno, xmin::text FROM pg_ts_config_map
		UNION ALL SELECT oid, -12, xmin::text FROM pg_ts_config
		UNION ALL SELECT oid, -10, concat(xmin, `
	publicationComment = `obj_description(oid, 'pg_publication')`
	lastObjects        = `) FROM own
		UNION ALL SELECT oid, -11, '' FROM members) objects(id, part, state))`
)

// SchemaVersion is CatalogVersion without what cannot change a cached statement: the settings of other databases, and relations that are not
// followed, are not related to one that counts, and hide neither such a relation nor a type. It also lacks the memberships of roles, which
// the follower compares itself.
var SchemaVersion = schemaVersion("", "xmin::text", publicationComment)

// Meaning returns an expression like SchemaVersion that stays as it is if a table only gets new files, as by TRUNCATE, or its
// first trigger. It also lacks the publication's comment. members is an array with the oids of the rows of
// pg_publication_rel that count, or NULL for all. So it can tell that a change has done no more than add tables.
//
// A partitioned table counts with its version, because it may have no markers to flush for a change that was undone.
func Meaning(members string) string {
	const definition = `CASE WHEN relkind <> 'r' THEN xmin::text ELSE (SELECT (to_jsonb(t) - '{relfilenode, reltoastrelid,
		relpages, reltuples, relallvisible, relallfrozen, relfrozenxid, relminmxid, relhastriggers,
		relhasindex}'::text[])::text FROM pg_class t WHERE t.oid = relations.oid) END`
	return schemaVersion(" AND coalesce(oid = ANY ("+members+"::oid[]), true)", definition, "''")
}

func schemaVersion(onlyMembers, relationState, comment string) string {
	return `(WITH own AS (SELECT xmin, oid FROM pg_publication WHERE pubname = $1::text::name),
		members AS (SELECT oid, prrelid FROM pg_publication_rel WHERE prpubid = (SELECT oid FROM own)` + onlyMembers + `),
		relations AS MATERIALIZED (SELECT xmin, oid, relname, relnamespace, relkind, relreplident,
				relkind IN ('p', 'v', 'c') OR oid IN (SELECT prrelid FROM members) OR relispartition AND EXISTS (
					SELECT FROM pg_partition_ancestors(c.oid) a WHERE (SELECT true FROM pg_publication_rel WHERE prrelid = a.relid AND prpubid = (SELECT oid FROM own)` + onlyMembers + `)) AS counts
			FROM pg_class c WHERE oid >= 16384 AND relpersistence <> 't' AND relkind NOT IN ('i', 'I', 't')),
		counted AS (SELECT * FROM relations WHERE counts)
	SELECT coalesce(bit_xor(hashtextextended(state, id::int8 * 65536 + part)), 0)::text FROM (
		SELECT oid, 0, CASE WHEN counts THEN ` + relationState + ` ELSE relnamespace || '.' || relname END FROM relations
			WHERE counts OR relname IN (SELECT relname FROM counted) OR relname IN (SELECT typname FROM pg_type WHERE typrelid = 0 AND typcategory <> 'A')
		UNION ALL SELECT attrelid, attnum, xmin::text FROM pg_attribute WHERE attrelid = ANY (ARRAY(SELECT oid FROM counted)) AND attnum > 0
		UNION ALL SELECT oid, -1, xmin::text FROM pg_rewrite WHERE ev_class = ANY (ARRAY(SELECT oid FROM counted WHERE relkind = 'v'))
		UNION ALL SELECT inhrelid, -100 - inhseqno, xmin::text FROM pg_inherits
			WHERE inhrelid IN (SELECT oid FROM counted) OR inhrelid IN (SELECT oid FROM relations) AND inhparent IN (SELECT oid FROM counted)
		UNION ALL SELECT indexrelid, -15, i.xmin::text FROM pg_index i JOIN counted ON oid = indrelid WHERE indisunique OR relreplident = 'f'
		UNION ALL SELECT setrole, -13, setdatabase || ' ' || xmin::text FROM pg_db_role_setting
			WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
		` + otherObjects + comment + lastObjects
}
