package sqldeps

import (
	"context"
	"fmt"
)

// Functions has the effects of each name in a catalog: of the functions, as "name(", and of the operators, views and tables that call them.
type Functions map[string]Effects

// triggers stands in Functions for what a write may do besides.
const triggers = ""

// functionsQuery takes a function of the program that is VOLATILE for one that does anything, and so any function whose body names it. A STABLE
// one may change the session. No built-in function writes a table. The names without effects tell a call of a new function from the rest.
var functionsQuery = fmt.Sprintf(`
WITH RECURSIVE procs AS (SELECT oid, proname, oid >= 16384 AND pronargs = 1 AND (SELECT typtype = 'c' FROM pg_type WHERE oid = proargtypes[0]) AS of_row, CASE
		WHEN oid < 16384 THEN CASE WHEN proname = 'set_config' THEN %[2]d WHEN proname ~ '_to_xml|^ts_(stat|rewrite)$' THEN %[1]d ELSE 0 END
		WHEN provolatile = 'i' OR prorettype = 'trigger'::regtype OR probin ~ '(pgcrypto|uuid-ossp|unaccent)$' THEN 0
		WHEN provolatile = 'v' THEN %[1]d WHEN probin IS NULL THEN %[2]d ELSE 0 END AS effects FROM pg_proc),
	bodies AS MATERIALIZED (SELECT oid, translate(lower(prosrc), '" ', '') AS body FROM pg_proc WHERE oid >= 16384 AND provolatile <> 'v' AND probin IS NULL),
	callers(class, oid, effects) AS (SELECT 'pg_proc'::regclass, oid, effects FROM procs WHERE oid >= 16384 AND effects > 0
		UNION SELECT caller.*, effects FROM callers c, LATERAL (
			SELECT CASE WHEN r.oid IS NULL THEN classid::regclass ELSE 'pg_class' END, coalesce(ev_class, objid)
			FROM pg_depend LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
			WHERE refclassid = class AND refobjid = c.oid AND (r.oid IS NOT NULL OR classid IN ('pg_operator'::regclass, 'pg_proc'::regclass))
			UNION ALL SELECT class, b.oid FROM bodies b WHERE class = 'pg_proc'::regclass AND effects = %[1]d
				AND strpos(body, (SELECT lower(proname) || '(' FROM pg_proc WHERE oid = c.oid)) > 0) caller)
SELECT name, bit_or(effects) FROM (
	SELECT proname || '(', effects FROM procs
	UNION ALL SELECT proname || ending, c.effects FROM callers c JOIN procs USING (oid), unnest('{(,""}'::text[]) ending
		WHERE class = 'pg_proc'::regclass AND (of_row OR ending = '(')
	UNION ALL SELECT relname::text, effects FROM callers JOIN pg_class USING (oid) WHERE class = 'pg_class'::regclass AND relkind <> 'm'
	UNION ALL SELECT oprname::text, effects FROM callers JOIN pg_operator USING (oid) WHERE class = 'pg_operator'::regclass
		AND oprname NOT IN (SELECT oprname FROM pg_operator WHERE oid < 16384)
	UNION ALL SELECT '', %[2]d FROM pg_proc WHERE oid >= 16384 AND prorettype = 'trigger'::regtype
		AND prosrc ~* 'set_config|set +(session|role|search_path|time ?zone)|create +temp'
	UNION ALL SELECT typname || '(', 0 FROM pg_type WHERE typcategory <> 'A'
	UNION ALL SELECT word || '(', 0 FROM pg_get_keywords()) names(name, effects) GROUP BY name`, Anything, ChangesSession)

// ReadFunctions needs a transaction with NoJIT.
func ReadFunctions(ctx context.Context, tx Session) (Functions, error) {
	all := make(Functions)
	var name string
	var effects int
	if err := tx.Query(ctx, functionsQuery, nil, []any{&name, &effects}, func() { all[name] = Effects(effects) }); err != nil {
		return nil, err
	}
	return all, nil
}

// MayCall reports whether the effects of the text depend on the catalog.
func (t *Text) MayCall() bool { return len(t.calls)+len(t.names) > 0 && t.Effects&Anything != Anything }

// EffectsOf returns those of the functions that a text may call. f is nil if they are unknown.
func (f Functions) EffectsOf(t *Text) (effects Effects) {
	for _, name := range t.calls {
		own, known := f[name]
		if !known {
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
