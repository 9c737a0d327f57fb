package postgres

import (
	"context"
	"crypto/rand"

	"github.com/jackc/pgx/v5"
)

var errPooler = refuse("--postgres leads to a pooler such as PgBouncer: give the address of the primary itself")

// refusePooler returns an error if the address leads to a pooler. It runs if the address announces other process ids than the
// server's, as poolers and some proxies do. A pooler would pass the follower's settings on to other programs.
//
// Only a session that was started for one client has that client's name as its default. A pooler sets the name later, if at all.
func (d *Database) refusePooler(ctx context.Context) error {
	config, name := d.config(), applicationName+" "+rand.Text()
	config.RuntimeParams["application_name"] = name
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer hangUp(conn.PgConn())
	var first string
	err = conn.QueryRow(ctx, "SELECT reset_val FROM pg_settings WHERE name = 'application_name'", pgx.QueryExecModeExec).Scan(&first)
	if err == nil && first != name {
		return errPooler
	}
	return err
}
