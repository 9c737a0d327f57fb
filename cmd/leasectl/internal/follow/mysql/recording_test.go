package mysql

import (
	"context"
	"database/sql"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"
	driver "github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

var record = flag.Bool("record", false, "write testdata again from MariaDB, and from MySQL 9.6 or newer")

// recording has what a real server has said about recordedSchema, and logged for recordedWrites.
type recording struct {
	Replies map[string][]map[string]string // by statement and arguments
	Head    []byte                         // the first events of the log, which describe its format
	Events  map[string][]byte
}

func (r *recording) show(_ context.Context, statement string, args ...any) ([]map[string]string, error) {
	rows, ok := r.Replies[fmt.Sprint(statement, args)]
	if !ok {
		return nil, fmt.Errorf("run the test with -record, because it lacks %s %v", statement, args)
	}
	return rows, nil
}

func loadRecording(t *testing.T, server string) (r *recording) {
	path := "testdata/" + server + ".json"
	if *record {
		text, err := json.MarshalIndent(recordFrom(t, map[string]*database.Kind{"mariadb": database.MariaDB, "mysql": database.MySQL}[server]), "", " ")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, text, 0o644))
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &r))
	return r
}

func recordFrom(t *testing.T, kind *database.Kind) *recording {
	server, err := kind.Start(database.BinaryLog(kind)...)
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Stop()) }()
	db, err := sql.Open("mysql", server.DSN("")+"?multiStatements=true")
	require.NoError(t, err)
	defer db.Close()
	db.SetMaxIdleConns(0) // each write gets a new session
	var base string
	require.NoError(t, db.QueryRow("SELECT @@log_bin_basename").Scan(&base))
	end := len(replication.BinLogFileHeader)
	logged := func(statements string) (events []byte) {
		_, err := db.Exec(statements)
		require.NoError(t, err, statements)
		log, err := os.ReadFile(base + ".000001")
		require.NoError(t, err)
		events, end = log[end:], len(log)
		return events
	}
	r := &recording{Replies: make(map[string][]map[string]string), Head: logged("DO 0"), Events: make(map[string][]byte)}
	logged(recordedSchema)

	d := recordedDatabase(t)
	d.Config, err = driver.ParseDSN(server.DSN("shop"))
	require.NoError(t, err)
	c, err := d.connect(t.Context())
	require.NoError(t, err)
	defer c.close()
	schema := c.schema()
	schema.show = func(ctx context.Context, statement string, args ...any) ([]map[string]string, error) {
		rows, err := c.show(ctx, statement, args...)
		r.Replies[fmt.Sprint(statement, args)] = rows
		return rows, err
	}
	_, err = d.readCatalog(t.Context(), schema)
	require.NoError(t, err)
	for _, write := range recordedWrites {
		r.Events[write.sql] = logged("USE shop; " + write.sql)
	}
	return r
}
