package sqldeps

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEffects(t *testing.T) {
	functions := Functions{"pg_advisory_lock_shared(": 0, "count(": 0, "values(": 0, "as(": 0, "on(": 0, "unnest(": 0, "bump(": Anything, "bumping": Anything, "set_config(": ChangesSession}
	for text, want := range map[string]Effects{
		"SELECT count(*), 'insert' FROM t FOR NO KEY UPDATE -- delete": LocksRows,
		"WITH a AS (TABLE t FOR SHARE) SELECT FROM a WHERE false":      Locks,
		"LOCK t":                            TakesLock,
		"SELECT pg_advisory_lock_shared(1)": TakesLock | LocksSession,
		"WITH a AS (TABLE t), b(x) AS (SELECT bump) TABLE b": 0,
		"SET LOCAL ROLE a":                                     0,
		"SELECT id FROM unnest($1) k(id)":                      0,
		`INSERT INTO t (a) VALUES (E'\'; DROP')`:               WritesRows,
		"with gone as (delete from t returning id) table gone": WritesRows,
		"SELECT 1; UPDATE t SET a = 1":                         WritesRows,
		"SELECT pg_catalog.set_config('a.b', '', false)":       ChangesSession,
		"/* */ set search_path = a":                            ChangesSession,
		`SELECT DISTINCT ON (a) "bump"()`:                      Anything,
		"SELECT * FROM bumping":                                Anything,
		"SELECT just_created()":                                Anything | LocksSession,
		"SELECT 1 INTO TEMP t":                                 Anything,
		"EXPLAIN ANALYZE DELETE FROM t":                        Anything | DefinesFunctions,
		"COMMIT PREPARED 'a'":                                  Anything | DefinesFunctions,
	} {
		c := Classify(text)
		require.Equal(t, want, c.Effects|functions.EffectsOf(c), text)
	}
}

func TestTransactionsInTexts(t *testing.T) {
	for text, want := range map[string]TxState{
		"start transaction": InTransaction, "BEGIN; DELETE FROM t; END;": Idle, "COMMIT AND CHAIN": InTransaction, "COMMIT AND NO CHAIN": Idle,
		"BEGIN; ROLLBACK WORK TO a": InTransaction, "PREPARE TRANSACTION 'a'": Idle, "BEGIN; DO $$BEGIN; END$$": InTransaction,
		"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END": MaybeInTransaction, "SELECT '": MaybeInTransaction,
	} {
		c := Classify(text)
		require.True(t, c.Controls && !c.IsQuery, text)
		require.Equal(t, want, c.Leaves, text)
	}
}

func TestShapeHasNoValues(t *testing.T) {
	c := Classify(`SELECT (SELECT 1 FROM b), a."Name" FROM shop.a WHERE id IN (17, $2, 3.5) AND token = 'secret'::text /* 42 */`)
	require.Equal(t, `select (select ? from b), a."Name" from shop.a where id in (?) and token = ?::text`, c.Shape)
	require.Equal(t, "a", c.Table)
}
