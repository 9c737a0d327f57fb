package sqldeps

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Functions has the effects of each name in a catalog: of the functions, as "name(", and of the operators, views and tables that call them.
type Functions map[string]Effects

// triggers stands in Functions for what a write may do besides.
const triggers = ""

// runsQueries matches the built-in functions that run a query from their arguments.
const runsQueries = `_to_xml|^ts_(stat|rewrite)$`

// objectsQuery returns the id, the name and the own effects of each function, view and operator, and the body of a function that is not VOLATILE.
//
// A function of the program that is VOLATILE may do anything, and a STABLE one may change the session. No built-in function writes a table. The
// names without effects tell a call of a new function from the rest.
var objectsQuery = fmt.Sprintf(`
WITH locks AS MATERIALIZED (SELECT ':hasForUpdate true|:funcid (' || string_agg(oid::text, '|') || ') ' AS in_tree,
		CASE WHEN EXISTS (SELECT FROM pg_proc WHERE oid >= 16384 AND strpos(lower(prosrc COLLATE "C"), 'advisory_lock') > 0) THEN %[4]d ELSE 0 END AS of_session
	FROM pg_proc WHERE proname ~ '^pg_(try_)?advisory_(xact_)?lock')
SELECT oid::int8, proname || '(', CASE
		WHEN oid < 16384 THEN CASE WHEN proname = 'set_config' THEN %[2]d WHEN proname ~ '`+runsQueries+`' THEN %[1]d ELSE 0 END
		WHEN prosqlbody::text ~ in_tree THEN %[1]d | %[4]d
		WHEN provolatile = 'i' OR prorettype = 'trigger'::regtype OR probin ~ '(pgcrypto|uuid-ossp|unaccent)$' THEN 0
		WHEN provolatile = 'v' THEN %[1]d | of_session WHEN probin IS NULL THEN %[2]d ELSE 0 END,
	CASE WHEN oid >= 16384 AND provolatile <> 'v' AND probin IS NULL THEN prosrc ELSE '' END FROM pg_proc, locks
UNION ALL SELECT p.oid::int8, proname::text, 0, '' FROM pg_proc p JOIN pg_type t ON t.oid = proargtypes[0] WHERE p.oid >= 16384 AND pronargs = 1 AND typtype = 'c'
UNION ALL SELECT c.oid::int8, relname::text, CASE WHEN ev_action::text ~ in_tree THEN %[3]d | %[4]d ELSE 0 END, ''
	FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class, locks WHERE ev_class >= 16384 AND relkind <> 'm'
UNION ALL SELECT oid::int8, oprname::text, 0, '' FROM pg_operator WHERE oid >= 16384 AND oprname NOT IN (SELECT oprname FROM pg_operator WHERE oid < 16384)
UNION ALL SELECT -1, '', CASE WHEN prosrc ~* 'set_config|set +(session|role|search_path|time ?zone)|create +temp' THEN %[2]d ELSE 0 END
		| CASE WHEN prosrc ~* 'advisory_(xact_)?lock' THEN %[3]d | of_session ELSE 0 END, ''
	FROM pg_proc, locks WHERE oid >= 16384 AND prorettype = 'trigger'::regtype
UNION ALL SELECT 0, typname || '(', 0, '' FROM pg_type WHERE typcategory <> 'A'
UNION ALL SELECT 0, word || '(', 0, '' FROM pg_get_keywords()`, Anything, ChangesSession, TakesLock, LocksSession)

// usesQuery returns the ids of an object and of one that uses it, as far as the catalog records that.
const usesQuery = `
SELECT DISTINCT refobjid::int8, coalesce(ev_class, objid)::int8 FROM pg_depend LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
WHERE refobjid >= 16384 AND classid IN ('pg_rewrite'::regclass, 'pg_operator'::regclass, 'pg_proc'::regclass)
	AND refclassid IN ('pg_class'::regclass, 'pg_operator'::regclass, 'pg_proc'::regclass)`

// ReadFunctions reads the effects of all functions from the catalog. It needs a transaction with NoJIT.
func ReadFunctions(ctx context.Context, tx Session) (Functions, error) {
	g := callGraph{objects: make(map[int64]*object), callers: make(map[string][]*object)}
	var id, user, effects int64
	var name, body string
	if err := tx.Query(ctx, objectsQuery, nil, []any{&id, &name, &effects, &body}, func() { g.add(id, name, Effects(effects), body) }); err != nil {
		return nil, err
	}
	if err := tx.Query(ctx, usesQuery, nil, []any{&id, &user}, func() { g.object(id).users = append(g.object(id).users, g.object(user)) }); err != nil {
		return nil, err
	}
	return g.functions(), nil
}

// suspectsQuery selects the objects with some names to which objectsQuery may give effects.
const suspectsQuery = `SELECT FROM pg_proc WHERE proname IN (%[1]s) AND (oid >= 16384 OR proname ~ '^set_config$|` + runsQueries + `')
UNION ALL SELECT FROM pg_class WHERE relname IN (%[1]s) AND oid >= 16384 AND relhasrules
UNION ALL SELECT FROM pg_operator own WHERE oprname IN (%[1]s) AND NOT EXISTS (SELECT FROM pg_operator WHERE oprname = own.oprname AND oid < 16384)`

// SuspectsQuery returns a quick query that selects no rows if EffectsOf would add nothing to a text that only reads. It is for a text that
// MayCall, and fails for a name whose literal would depend on the session.
func (t *Text) SuspectsQuery() (_ string, ok bool) {
	var literals []string
	for _, name := range slices.Concat(t.calls, t.names) {
		if strings.ContainsAny(name, `'\`) {
			return "", false
		}
		literals = append(literals, "'"+strings.TrimSuffix(name, "(")+"'")
	}
	return fmt.Sprintf(suspectsQuery, strings.Join(literals, ", ")), t.Effects&WritesRows == 0
}

// MayCall reports whether the effects of the text depend on the catalog.
func (t *Text) MayCall() bool { return len(t.calls)+len(t.names) > 0 && t.Effects&Anything != Anything }

// EffectsOf returns the effects of the functions that a text may call. f is nil if they are unknown.
func (f Functions) EffectsOf(t *Text) (effects Effects) {
	for _, name := range t.calls {
		own, known := f[name]
		switch {
		case !known && t.IsQuery:
			return Anything | LocksSession
		case !known:
			return Anything
		}
		effects |= own
	}
	for _, name := range t.names {
		effects |= f[name]
	}
	if t.Effects&WritesRows != 0 {
		effects |= f[triggers]
	}
	if f == nil {
		return Anything
	}
	return effects
}
