package sqlcache_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// The two ways that install and the manual advise.
func TestMigrationReplacesAPrimaryKey(t *testing.T) {
	t.Parallel()
	const withFull = `ALTER TABLE # REPLICA IDENTITY FULL; ALTER TABLE # DROP CONSTRAINT #_pkey, ADD shop int; UPDATE # SET shop = 1;
		ALTER TABLE # ADD PRIMARY KEY (shop, code); ALTER TABLE # REPLICA IDENTITY DEFAULT`
	const fillFirst = `ALTER TABLE # ADD shop int; UPDATE # SET shop = 1; ALTER TABLE # DROP CONSTRAINT #_pkey, ADD PRIMARY KEY (shop, code)`
	for name, kind := range versions {
		t.Run(name, func(t *testing.T) {
			tables := map[string]string{"plain": "", "stored": "GENERATED ALWAYS AS (2 * code) STORED"}
			if kind == database.Postgres18 {
				tables["computed"] = "GENERATED ALWAYS AS (2 * code) VIRTUAL"
			}
			var schema string
			for table, column := range tables {
				schema += fmt.Sprintf("CREATE TABLE %s (code int PRIMARY KEY, n int %s); INSERT INTO %[1]s VALUES (1);", table, column)
			}
			w := followed.New(t, kind, schema).Start()
			p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
			for table := range tables {
				_, err := p.Exec(strings.ReplaceAll(withFull, "#", table))
				require.Equal(t, table == "computed", err != nil, "%s: %v", table, err)
				if err != nil {
					p.exec(strings.ReplaceAll(fillFirst, "#", table))
				}
				p.awaitHit("1", "SELECT shop FROM "+table)
				p.exec("UPDATE " + table + " SET shop = 2")
				p.awaitHit("2", "SELECT shop FROM "+table)
			}
		})
	}
}
