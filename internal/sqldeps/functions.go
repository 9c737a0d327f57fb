package sqldeps

import (
	"context"
	"fmt"
)

// Functions has the effects of each name in a catalog: of the functions, and of the operators, views and tables that call them.
type Functions map[string]Effects

// functionsQuery takes a function of the program that is VOLATILE for one that does anything, and a STABLE one for one that changes the session.
// No built-in function writes a table. The names without effects tell a call of a new function from the rest.
var functionsQuery = fmt.Sprintf(`
WITH RECURSIVE procs AS (SELECT oid, proname, CASE
		WHEN oid < 16384 THEN CASE WHEN proname = 'set_config' THEN %[2]d WHEN proname ~ '_to_xml|^ts_(stat|rewrite)$' THEN %[1]d ELSE 0 END
		WHEN provolatile = 'i' OR prorettype = 'trigger'::regtype OR probin ~ '(pgcrypto|uuid-ossp|unaccent)$' THEN 0
		WHEN provolatile = 'v' THEN %[1]d WHEN probin IS NULL THEN %[2]d ELSE 0 END AS effects FROM pg_proc),
	callers(class, oid, effects) AS (SELECT 'pg_proc'::regclass, oid, effects FROM procs WHERE oid >= 16384 AND effects > 0
		UNION SELECT CASE WHEN r.oid IS NULL THEN classid::regclass ELSE 'pg_class' END, coalesce(ev_class, objid), effects
		FROM callers c JOIN pg_depend ON refclassid = class AND refobjid = c.oid LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
		WHERE r.oid IS NOT NULL OR classid = 'pg_operator'::regclass)
SELECT name::text, bit_or(effects) FROM (SELECT proname, effects FROM procs
	UNION ALL SELECT relname, effects FROM callers JOIN pg_class USING (oid) WHERE class = 'pg_class'::regclass AND relkind <> 'm'
	UNION ALL SELECT oprname, effects FROM callers JOIN pg_operator USING (oid) WHERE class = 'pg_operator'::regclass
		AND oprname NOT IN (SELECT oprname FROM pg_operator WHERE oid < 16384)
	UNION ALL SELECT typname, 0 FROM pg_type WHERE typcategory <> 'A'
	UNION ALL SELECT word, 0 FROM pg_get_keywords()) names(name, effects) GROUP BY name`, Anything, ChangesSession)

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
	if f == nil {
		return Anything
	}
	return effects
}
