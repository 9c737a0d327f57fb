package sqldeps

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Statement is what a statement depends on, while the catalog has one version.
type Statement struct {
	Tables    []Table
	mayBeTime []bool // for each parameter
}

// Size returns about its bytes in memory.
func (s *Statement) Size() int {
	n := 64 + len(s.mayBeTime)
	for _, t := range s.Tables {
		n += 48 + len(t.Name) + len(t.Marker)
	}
	return n
}

// Table is a followed table with its partitions.
type Table struct {
	Name   string
	Marker string
}

// Refusal says why the result of a statement cannot be cached. It has neither the statement's literals nor its arguments.
type Refusal struct{ Reason, Cure string }

func (r *Refusal) Error() string { return r.Reason }

func refuse(cure, format string, args ...any) error {
	return &Refusal{fmt.Sprintf(format, args...), cure}
}

const (
	cureArgument = "compute that in the program, and pass it as an argument"
	cureText     = "pass such texts as arguments"
	cureWrite    = "a loader must only read"
	cureRule     = "read ordinary tables instead, or write a rule for these values"
)

// Begin begins a transaction that only reads, and has a new snapshot for each statement. It fails with the SQLSTATE 0A000 on a replica.
//
// It is READ WRITE first, so that proxies which split reads from writes send it to the primary. Pgpool-II looks only at the first statement,
// and would still send reads to a replica if that were BEGIN. The server joins the statements into one transaction.
const Begin = `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ WRITE; BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL transaction_read_only = on`

// Derive returns the dependencies of a statement, or a *Refusal. It needs only the right to see the statement's tables, and never runs it.
// tx has just run Begin. After any other error, its connection must be closed, because PREPARE outlives a rollback.
func Derive(ctx context.Context, tx *sql.Conn, publication, text string) (*Statement, error) {
	var used words
	if err := used.add(text); err != nil {
		return nil, err
	}
	p, err := prepare(ctx, tx, text)
	if err != nil {
		return nil, err
	}
	if p.writes {
		return nil, refuse(cureWrite, "it writes or locks rows")
	}
	relations, err := readRelations(ctx, tx, publication, p.locked)
	if err != nil {
		return nil, err
	}
	s := new(Statement)
	for _, r := range relations {
		if err := s.add(&r, &used); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(s.Tables, func(a, b Table) int { return cmp.Compare(a.Marker, b.Marker) })
	s.Tables = slices.Compact(s.Tables)
	if used.backslash && !p.standardStrings {
		return nil, refuse("turn on standard_conforming_strings", "it has a literal with escapes")
	}
	castsToTime, err := checkWords(ctx, tx, &used, p.locked)
	for _, isText := range p.textParameters {
		s.mayBeTime = append(s.mayBeTime, castsToTime || !isText)
	}
	return s, err
}

// prepared is what the server has found out while it prepared a statement.
type prepared struct {
	locked          string // an array of oids
	writes          bool
	textParameters  []bool // the parameter's type never reads the clock
	standardStrings bool
}

// prepare relies on the locks: the server takes one on each relation that a statement names, also through views. It asks functions, because
// the views pg_locks and pg_prepared_statements would be locked themselves.
func prepare(ctx context.Context, tx *sql.Conn, text string) (p prepared, err error) {
	name := "leasecache_" + strings.ToLower(rand.Text())
	if _, err := tx.ExecContext(ctx, "PREPARE "+name+" AS "+text); err != nil {
		if state := State(err); strings.HasPrefix(state, "42") || strings.HasPrefix(state, "22") || state == "0A000" {
			return p, &Unprepared{Refusal{"the server cannot prepare it (SQLSTATE " + state + ")", "give each parameter a type, as in $1::int; `leasectl follow explain` shows the error"}, err}
		}
		return p, err
	}
	var parameters string
	err = tx.QueryRowContext(ctx, `SELECT coalesce(array_agg(DISTINCT relation), '{}')::text, coalesce(bool_or(mode <> 'AccessShareLock'), false),
			(SELECT to_json(ARRAY(SELECT rtrim(type::text, '[]') IN ('text', 'character varying', 'character', 'name', 'citext', 'bytea', 'json', 'jsonb', 'tsquery')
				FROM unnest(parameter_types) type))::text FROM pg_prepared_statement() WHERE name = $1::text),
			current_setting('standard_conforming_strings')::bool
		FROM pg_lock_status() WHERE pid = pg_backend_pid() AND locktype = 'relation'`, name).Scan(&p.locked, &p.writes, &parameters, &p.standardStrings)
	if err != nil {
		return p, err
	}
	_, err = tx.ExecContext(ctx, "DEALLOCATE "+name)
	return p, cmp.Or(err, json.Unmarshal([]byte(parameters), &p.textParameters))
}

// Unprepared is the Refusal of a statement that the server has rejected. The server's error may quote the statement, so it is kept apart.
type Unprepared struct {
	Refusal
	Server error
}

func (u *Unprepared) Unwrap() error { return &u.Refusal }

// State returns the SQLSTATE of an error of pgx or lib/pq, or "".
func State(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}

// relation is one that a statement reads.
type relation struct {
	name, kind, view            string
	root                        []byte
	logged, policies, published bool
}

// relationsQuery adds the partitions and the children of the locked relations, which the server locks only when it plans.
const relationsQuery = `
WITH RECURSIVE tree AS (SELECT unnest($1::text::oid[]) AS oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid)
SELECT (SELECT nspname FROM pg_namespace WHERE oid = relnamespace) || '.' || relname, relkind::text,
	CASE relkind WHEN 'v' THEN pg_get_viewdef(c.oid) ELSE '' END, ` + NameOfRoot + `, relpersistence = 'p', relrowsecurity,
	EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = (SELECT oid FROM pg_publication WHERE pubname = $2::text::name)
		AND prrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid))))
FROM pg_class c WHERE oid = ANY (ARRAY(SELECT oid FROM tree)) AND relkind NOT IN ('i', 'I', 'c') ORDER BY oid`

func readRelations(ctx context.Context, tx *sql.Conn, publication, locked string) (all []relation, _ error) {
	rows, err := tx.QueryContext(ctx, relationsQuery, locked, publication)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var r relation
		if err := rows.Scan(&r.name, &r.kind, &r.view, &r.root, &r.logged, &r.policies, &r.published); err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, rows.Err()
}

var unloggedKinds = map[string]string{"m": "a materialized view", "f": "a foreign table", "S": "a sequence"}

// add takes a table's marker, or a view's words.
func (s *Statement) add(r *relation, used *words) error {
	switch {
	case r.policies:
		return refuse(cureRule, "%s has row security", r.name)
	case r.kind != "v" && r.kind != "r" && r.kind != "p":
		return refuse(cureRule, "%s is %s, whose changes are not logged", r.name, cmp.Or(unloggedKinds[r.kind], "no ordinary table"))
	case !r.logged:
		return refuse(cureRule, "%s is unlogged or temporary", r.name)
	case r.kind == "v":
		if why, refused := errors.AsType[*Refusal](used.add(r.view)); refused {
			return refuse(why.Cure, "%s, in the view %s", why.Reason, r.name)
		}
	case r.kind == "p": // it has no rows of its own
	case !r.published:
		return refuse("add it to tables in the mapping, and run `leasectl follow install`, which says why it leaves a table out", "%s is not followed", r.name)
	default:
		s.Tables = append(s.Tables, Table{Name: string(r.root), Marker: Marker(r.root)})
	}
	return nil
}

// harmlessFunctions are built in, and STABLE only because of settings such as TimeZone, or because they print any type.
const harmlessFunctions = `^(to_(char|date|timestamp|number|jsonb?|tsvector|tsquery)|date(_trunc|_part|_add|_subtract)?|extract|overlaps|timezone` +
	`|time|(make_)?timestamp(tz)?|numeric|money|concat(_ws)?|format|quote_(literal|nullable)|convert(_to|_from)?|length|generate_series` +
	`|array_to_(string|json)|row_to_json|jsonb?_(agg|object_agg)(_unique)?(_strict)?|jsonb?_(build_object|build_array|to_tsvector)` +
	`|enum_(range|first|last)|(plain|phrase|websearch_)to_tsquery|ts_headline)$`

// harmlessOfExtensions are those of unaccent and pg_trgm, which are STABLE because of a dictionary or a setting.
const harmlessOfExtensions = `^(unaccent|(strict_)?(word_)?similarity(_commutator)?_op)$`

// wordsQuery finds what makes a statement uncacheable. $1 has the words, and $2 the locked relations.
//
// own are the functions that may read any table. A program's own may, whatever they declare, so IMMUTABLE is believed only of extensions.
// Operators and casts are called without being named. So they count if the statement can have values of their types, which met has: those of
// columns, of words and of the extensions' functions and operators, and the types that these consist of.
const wordsQuery = `
WITH RECURSIVE w AS (SELECT key AS list, word::name FROM json_each($1::text::json), json_array_elements_text(nullif(value::text, 'null')::json) word),
	own AS (SELECT oid FROM pg_proc p WHERE oid >= 16384 AND (provolatile <> 'i' AND proname !~ '` + harmlessOfExtensions + `'
		OR NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e'))),
	operators AS (SELECT o.*, oprcode IN (SELECT oid FROM own) AS is_own FROM w JOIN pg_operator o ON oprname = word WHERE list = 'Operators' AND oid >= 16384),
	met AS (SELECT * FROM (
			SELECT reltype FROM pg_class WHERE oid = ANY ($2::text::oid[])
			UNION SELECT oid FROM w JOIN pg_type ON typname = word
			UNION SELECT unnest(proargtypes::oid[] || prorettype || proallargtypes) FROM w JOIN pg_proc ON proname = word WHERE oid >= 16384
			UNION SELECT unnest(ARRAY[oprleft, oprright, oprresult]) FROM operators WHERE NOT is_own) named(type)
		UNION SELECT unnest(ARRAY[typbasetype, typelem, typarray] || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0)
			|| ARRAY(SELECT unnest(ARRAY[rngsubtype, rngtypid]) FROM pg_range WHERE oid IN (rngtypid, rngmultitypid))) FROM met JOIN pg_type ON oid = type),
	casts AS (SELECT * FROM pg_cast WHERE castfunc IN (SELECT oid FROM own))
SELECT (SELECT min(what) FROM (
	SELECT 'the function ' || proname FROM w JOIN pg_proc p ON proname = word
	WHERE (oid IN (SELECT oid FROM own) OR oid < 16384 AND provolatile <> 'i' AND proname !~ '` + harmlessFunctions + `')
		AND prorettype <> 'trigger'::regtype AND (list = 'Calls' OR list = 'Dotted' AND pronargs > 0 AND pronargs - pronargdefaults <= 1
			AND (oid >= 16384 AND (SELECT typtype IN ('c', 'd', 'p') FROM pg_type WHERE oid = proargtypes[0])
				OR NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = ANY ($2::text::oid[]) AND attname = word)))
	UNION ALL SELECT 'the operator ' || oprname FROM operators o WHERE is_own AND (greatest(oprleft, oprright) < 16384
		OR NOT EXISTS (SELECT FROM pg_operator WHERE oprname = o.oprname AND oid < 16384)
		OR EXISTS (SELECT FROM unnest(ARRAY[oprleft, oprright]) operand WHERE operand >= 16384 AND (operand IN (SELECT type FROM met)
			OR operand IN (SELECT casttarget FROM pg_cast WHERE castcontext = 'i') OR (SELECT typtype = 'd' FROM pg_type WHERE oid = operand))))
	UNION ALL SELECT 'the cast to ' || format_type(casttarget, NULL) FROM casts
	WHERE (castsource < 16384 OR castsource IN (SELECT type FROM met)) AND (casttarget < 16384 OR casttarget IN (SELECT type FROM met))) found(what)),
	EXISTS (SELECT FROM w JOIN pg_type ON typname = word WHERE list IN ('Types', 'Calls') AND typcategory IN ('D', 'R'))`

// checkWords refuses calls whose result may change with anything but their arguments. castsToTime is true if a word names a type of times.
func checkWords(ctx context.Context, tx *sql.Conn, used *words, locked string) (castsToTime bool, _ error) {
	list, _ := json.Marshal(used) // only strings
	var found sql.NullString
	if err := tx.QueryRowContext(ctx, wordsQuery, string(list), locked).Scan(&found, &castsToTime); err != nil || !found.Valid {
		return castsToTime, err
	}
	return false, refuse(cureArgument+", or write it out in plain SQL", "it uses %s, whose result may depend on more than its arguments", found.String)
}
