package sqltext

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
)

func TestExpand(t *testing.T) {
	for _, c := range []struct {
		dialect    Dialect
		text, want string
		args       int
	}{
		{Postgres, `a IN ( $1 ) OR b in($1::text)`, `a IN ( $1,$2 ) OR b in($1::text,$2::text)`, 2},
		{Postgres, `/* /* */ IN ($1) */ $x$IN ($1)$x$ E'\' IN ($1)' ? a IN ($1)`, `/* /* */ IN ($1) */ $x$IN ($1)$x$ E'\' IN ($1)' ? a IN ($1,$2)`, 2},
		{Postgres, `'\' a IN (SELECT b WHERE b IN ($1)) -- $2`, `'\' a IN (SELECT b WHERE b IN ($1,$2)) -- $2`, 2},
		{MySQL, "'\\'?' `?` a IN (UUID_TO_BIN(?, 1)) # ?", "'\\'?' `?` a IN (UUID_TO_BIN(?, 1),UUID_TO_BIN(?, 1)) # ?", 2},
		{MySQL, `a IN (?) OR b IN (?)`, `a IN (?,?) OR b IN (?,?)`, 4},
		{SQLite, `[?] a IN ($1) OR b IN (?1)`, `[?] a IN (?,?) OR b IN (?,?)`, 4},
	} {
		b, err := Parse(c.text, c.dialect).Batch()
		require.NoError(t, err, c.text)
		text, args := b.Expand([]any{1, 2})
		require.Equal(t, c.want, text)
		require.Equal(t, []any{1, 2, 1, 2}[:c.args], args)
	}
}

func TestWhichBatchesAreServed(t *testing.T) {
	for _, text := range []string{
		"SELECT 1 WHERE a = 1",
		"SELECT 1 WHERE a NOT IN ($1)",
		"SELECT 1 WHERE a IN ($1, 0)",
		"SELECT 1 WHERE a IN ($1) AND b = $2",
		"SELECT 1 WHERE a IN ($1) OR b = $1",
		"SELECT 1 WHERE a IN ($1",
	} {
		_, err := Parse(text, Postgres).Batch()
		require.ErrorIs(t, err, client.ErrInvalid, text)
	}
	for _, text := range []string{
		"SELECT min(a), max(b) WHERE a IN ($1)",
		"SELECT a, count(*) OVER w WHERE a IN ($1) WINDOW w AS (ORDER BY a)",
		"SELECT 1 WHERE a = ANY($1) OFFSET 1",
		"SELECT 1 WHERE a IN ($1) LIMIT 1, 1",
		"SELECT a, coalesce(sum(b), 0) WHERE a IN ($1)",
		"WITH w AS (SELECT a WHERE a IN ($1)) SELECT a, rank() OVER (ORDER BY b) FROM w",
	} {
		b, err := Parse(text, Postgres).Batch()
		require.NoError(t, err, text)
		require.NotEmpty(t, b.Mixes, text)
	}
	_, err := Parse("SELECT 1 WHERE a = ?", MySQL).Batch()
	require.ErrorContains(t, err, "write id IN (?)")

	for text, plain := range map[string]bool{
		"SELECT 1 WHERE a = ANY($1::int[]) OFFSET 0":                           true,
		"SELECT a, (SELECT count(*) FROM b OFFSET 1) WHERE a IN ($1)":          true,
		"SELECT a, count(*) OVER (PARTITION BY a) WHERE a IN ($1)":             true,
		"SELECT * FROM (SELECT rank() OVER (ORDER BY b), a) r WHERE a IN ($1)": true,
		"SELECT a, count(*) WHERE a IN ($1) GROUP BY a":                        false,
		"SELECT a WHERE a IN ($1) LIMIT 5":                                     false,
		"SELECT a WHERE a IN ($1 + 1)":                                         false,
		"SELECT * FROM f($1)":                                                  false,
	} {
		b, err := Parse(text, Postgres).Batch()
		require.NoError(t, err, text)
		require.Equal(t, plain, b.Plain, text)
		require.Empty(t, b.Mixes, text)
	}
}

func TestWrites(t *testing.T) {
	for text, writes := range map[string]bool{
		"insert into t values (?)":                                        true,
		"/*!50000 REPLACE INTO t VALUES (?) */":                           true,
		"SELECT 1; DROP TABLE t":                                          true,
		"WITH a AS (SELECT 1) UPDATE t SET n = 1":                         true,
		"SET STATEMENT max_statement_time = 1 FOR DELETE FROM t":          true,
		"SET STATEMENT max_statement_time = 1 FOR SELECT 1":               false,
		"-- insert\n(SELECT 'DELETE', (1) `update`);":                     false,
		"SELECT count(*), insert(a, 1, 1, b) FROM t WHERE (a) FOR UPDATE": false,
	} {
		require.Equal(t, writes, Parse(text, MySQL).Writes(), text)
	}
}

func TestAnyTextIsAnalysed(t *testing.T) {
	pieces := strings.Fields("( ( ) ) IN IN ANY = $1 $1 ? $$ ' \" ` /* */ -- , SELECT OFFSET OVER \\ \xff é")
	random := rand.New(rand.NewPCG(1, 0))
	for range 20_000 {
		var text strings.Builder
		for range random.IntN(12) {
			text.WriteString(pieces[random.IntN(len(pieces))] + " "[:random.IntN(2)])
		}
		s := Parse(text.String(), Dialect(random.IntN(3)))
		s.Writes()
		s.WithoutLocks()
		b, err := s.Batch()
		if err != nil {
			continue
		}
		b.AsList()
		if b.Form == List {
			_, args := b.Expand([]any{1, 2})
			require.NotEmpty(t, args, text.String())
		}
	}
}

func TestEssence(t *testing.T) {
	essence := func(text string) string { return Parse(text, Postgres).Essence() }
	const statement = "SELECT a, 'x  y' FROM t WHERE id = $1::uuid"
	require.Equal(t, " SELECT A , 'x  y' FROM T WHERE ID = $1 : : UUID", essence(statement), "stored values have a hash of it")
	for _, same := range []string{
		"-- name: Get\nselect a,'x  y'\n\tfrom t /* pod=a */ where id=$1::uuid;",
		"SELECT a, 'x  y' FROM t WHERE id IN ($1::uuid)",
		"SELECT a, 'x  y' FROM t WHERE id = ANY($1::uuid[])",
	} {
		require.Equal(t, essence(statement), essence(same), same)
	}
	seen := map[string]bool{essence(statement): true}
	for _, text := range []string{"'x y'", "'X  y'", "'x  y -- a'", "'x  y -- b'", `"x  y"`, `"X  y"`, "$$x  y$$", "$$X  y$$"} {
		other := essence(strings.Replace(statement, "'x  y'", text, 1))
		require.False(t, seen[other], text)
		seen[other] = true
	}
	require.NotEqual(t, Parse("SELECT 1 /*!50700 + 1 */", MySQL).Essence(), Parse("SELECT 1", MySQL).Essence())
}
