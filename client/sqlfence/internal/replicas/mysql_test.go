package replicas_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestSchedule_A4_AReplicaOfMySQL(t *testing.T) {
	testGTIDs(t, database.MySQL, func(host, port string) string {
		return fmt.Sprintf("CHANGE REPLICATION SOURCE TO source_host='%s', source_port=%s, source_user='root', source_auto_position=1", host, port)
	}, "CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (mysql.plugin, shop.other)",
		"CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (mysql.plugin, mysql.rds_sysinfo), REPLICATE_WILD_IGNORE_TABLE = ('sys.%')")
}

func TestSchedule_A4_AReplicaOfMariaDB(t *testing.T) {
	testGTIDs(t, database.MariaDB, func(host, port string) string {
		return fmt.Sprintf("CHANGE MASTER TO master_host='%s', master_port=%s, master_user='root', master_use_gtid=slave_pos", host, port)
	}, "SET GLOBAL replicate_ignore_table = 'mysql.plugin,shop.other'",
		"SET GLOBAL replicate_ignore_table = 'mysql.plugin,mysql.rds_sysinfo', GLOBAL replicate_wild_ignore_table = 'sys.%'")
}

func testGTIDs(t *testing.T, kind *database.Kind, follow func(host, port string) string, filter, systemFilter string) {
	if !kind.Wanted(t) {
		return
	}
	t.Parallel()
	primary := stopLater(t)(kind.Start(database.BinaryLog(kind)...))
	server := stopLater(t)(kind.Start(append(database.BinaryLog(kind), "server-id=2", "read-only=1")...))
	admin := open(t, "mysql", server.DSN(""))
	run(t, open(t, "mysql", primary.DSN("")), "CREATE DATABASE shop")
	db := open(t, "mysql", primary.DSN("shop"))
	run(t, db, schema...)
	run(t, db, "CREATE USER shop", "GRANT SELECT ON shop.* TO shop")
	host, port, err := net.SplitHostPort(primary.Addr())
	require.NoError(t, err)
	run(t, admin, follow(host, port), "START REPLICA")
	replica := open(t, "mysql", server.DSN("shop"))
	newShop := func() *shop { return sqlShop(t, sqlfence.MySQL, db, replica) }

	s := newShop()
	s.awaitReplica()
	for range 50 {
		s.change()
	}
	ordinary := sqlShop(t, sqlfence.MySQL, db, open(t, "mysql", strings.Replace(server.DSN("shop"), "root", "shop", 1)))
	if kind == database.MySQL {
		ordinary.awaitLog("GRANT SELECT ON performance_schema.replication_applier_filters")
		run(t, db, "GRANT SELECT ON performance_schema.replication_applier_filters TO shop")
	}
	ordinary.awaitReplica()
	sqlShop(t, sqlfence.MySQL, db, open(t, "mysql", server.DSN("mysql"))).awaitLog("and the primary has database")

	run(t, admin, "STOP REPLICA")
	s = newShop()
	require.False(t, s.change())
	s.awaitLog("it is behind the primary")
	run(t, admin, filter, "START REPLICA")
	s.awaitLog("it filters the primary's changes")
	run(t, admin, "STOP REPLICA", systemFilter, "START REPLICA")
	s.awaitReplica()

	run(t, admin, "STOP REPLICA", "SET GLOBAL read_only = 0", "UPDATE shop.stock SET version = -1")
	newShop().awaitLog(map[*database.Kind]string{database.MySQL: "it has commits that the primary lacks", database.MariaDB: "it accepts writes"}[kind])
}
