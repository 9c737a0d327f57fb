package pgsql

import (
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// ArrayText returns an array as a text, which each driver can send without knowing the parameter's type. A nil element is NULL.
func ArrayText(elements []*string) string {
	quoted := make([]string, len(elements))
	for i, element := range elements {
		quoted[i] = "NULL"
		if element != nil {
			quoted[i] = `"` + elementEscapes.Replace(*element) + `"`
		}
	}
	return "{" + strings.Join(quoted, ",") + "}"
}

// ArrayCheck finds out whether a statement of QueryBatch takes an array. The server would compare any other parameter with
// the text of the whole array, and find no row.
type ArrayCheck struct {
	passed atomic.Bool
}

// Check asks the server, unless an earlier call has passed.
func (c *ArrayCheck) Check(ctx context.Context, statement string, read ReadFunc) error {
	if c.passed.Load() {
		return nil
	}
	return read(ctx, func(tx Session) error {
		name := "leasecache_" + strings.ToLower(rand.Text())
		scalars, err := tx.Exec(ctx, "PREPARE "+name+" AS "+statement+"\n",
			`SELECT FROM pg_prepared_statements JOIN pg_type t ON t.oid = parameter_types[1]
			WHERE name = `+text(name)+` AND typcategory <> 'A' AND typname NOT IN ('json', 'jsonb')`)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "DEALLOCATE "+name); err != nil {
			return err
		}
		if scalars > 0 {
			return sqltext.Refusal("it takes $1 for one value, and gets the array of all ids", sqltext.ArrayCure)
		}
		c.passed.Store(true)
		return nil
	})
}
