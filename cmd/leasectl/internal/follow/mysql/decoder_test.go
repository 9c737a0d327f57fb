package mysql

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
	driver "github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/admin/api"
)

const recordedSchema = `CREATE DATABASE other; CREATE DATABASE shop CHARACTER SET utf8mb4; USE shop;
CREATE TABLE country (id int PRIMARY KEY);
CREATE TABLE firm (id int PRIMARY KEY);
CREATE TABLE customer (id int PRIMARY KEY, name text, country int, firm int,
	FOREIGN KEY (country) REFERENCES country (id) ON DELETE SET NULL ON UPDATE CASCADE, FOREIGN KEY (firm) REFERENCES firm (id) ON DELETE CASCADE);
CREATE TABLE sale (id int PRIMARY KEY, buyer int, n int, FOREIGN KEY (buyer) REFERENCES customer (id) ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE shelf (a int, b int, PRIMARY KEY (a, b));
CREATE TABLE box (id int PRIMARY KEY, x int, y int, FOREIGN KEY (y, x) REFERENCES shelf (a, b) ON DELETE SET NULL);
CREATE TABLE tree (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE);
CREATE TABLE word (id varchar(9) PRIMARY KEY);
CREATE TABLE quote (id int PRIMARY KEY, word varchar(9), FOREIGN KEY (word) REFERENCES word (id) ON DELETE CASCADE);
CREATE TABLE ticket (id char(32) PRIMARY KEY);
CREATE VIEW sold AS SELECT * FROM sale;
CREATE TABLE other.sale (id int PRIMARY KEY);
INSERT INTO country VALUES (1); INSERT INTO firm VALUES (1); INSERT INTO customer VALUES (1, '', 1, 1), (2, '', 1, 1), (3, '', 1, 1);
INSERT INTO shelf VALUES (1, 2); INSERT INTO box VALUES (1, 2, 1); INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2);
INSERT INTO word VALUES ('cafe'); INSERT INTO quote VALUES (1, 'café'); ` + createTable

const recordedMapping = `rule = [
	{ key = "sale:{id:int}", from = [{ table = "sale" }] },
	{ key = "sales:{buyer:int}", from = [{ table = "sale" }] },
	{ key = "boxes:{x:int},{y:int}", from = [{ table = "box" }] },
	{ key = "below:{up:int}", from = [{ table = "tree" }] },
	{ key = "quotes:{word}", from = [{ table = "quote" }], normalized = true },
	{ key = "ticket:{id}", from = [{ table = "ticket" }] }]`

const everything = "below:* boxes:* quotes:* sale:* sales:* ticket:*"

// recordedWrites run in this order. A star marks a flush. onMySQL is empty if it does not differ; that server logs cascades.
var recordedWrites = []struct{ sql, invalidates, onMySQL string }{
	{"INSERT INTO sale VALUES (7, 1, 0), (8, 1, 0)", "sale:7 sale:8 sales:1", ""},
	{"UPDATE sale SET buyer = 2 WHERE id = 8", "sale:8 sales:1 sales:2", ""},
	{"SET binlog_row_image = MINIMAL; UPDATE sale SET n = 1 WHERE id = 8", "sale:8 sales:*", ""},
	{"INSERT INTO other.sale VALUES (7)", "", ""},
	{"UPDATE customer SET name = 'x'; UPDATE country SET id = 2; DELETE FROM country", "", ""},
	{"UPDATE customer SET id = 4 WHERE id = 2", "sale:* sales:2 sales:4", "sale:8 sales:2 sales:4"},
	{"DELETE FROM customer WHERE id > 1", "sale:* sales:3 sales:4", "sale:8 sales:4"},
	{"DELETE FROM firm", "sale:* sales:*", "sale:7 sales:1"},
	{"DELETE FROM shelf", "boxes:%n,%n boxes:2,1", ""},
	{"DELETE FROM tree WHERE id = 1", "below:* below:1", "below:1 below:2"},
	{"DELETE FROM word", "quotes:*", "quotes:café"},
	{"INSERT INTO ticket VALUES ('0000000a000b000c000d00000000000e')", "ticket:0000000A-000B-000C-000D-00000000000E ticket:0000000A000B000C000D00000000000E " +
		"ticket:0000000a-000b-000c-000d-00000000000e ticket:0000000a000b000c000d00000000000e", ""},
	{"INSERT INTO ticket VALUES ('no uuid')", "ticket:*", ""},
	{"FLUSH SLOW LOGS; CREATE VIEW v AS SELECT 1; CREATE USER u; USE other; TRUNCATE sale; CREATE TABLE t SELECT 1 AS n; DROP TABLE t", "", ""},
	{"SET binlog_format = STATEMENT; INSERT INTO other.sale VALUES (1)", everything, ""},
	{"RENAME TABLE sold TO unsold", everything, ""},
	{"CREATE VIEW young AS SELECT 1; RENAME TABLE young TO grown", everything, ""},
	{"USE other; TRUNCATE shop.sale", everything, ""},
	{"ANALYZE TABLE leasecache_heartbeat", everything, ""},
	{"DROP DATABASE shop", everything, ""},
}

func recordedDatabase(t *testing.T) *Database {
	m, err := mapping.Parse([]byte(recordedMapping))
	require.NoError(t, err)
	sources, err := m.Sources()
	require.NoError(t, err)
	return &Database{Mapping: &follow.Mapping{Sources: sources}, Config: &driver.Config{DBName: "shop"}}
}

func TestSchedule_L19_RecordedEvents(t *testing.T) {
	for _, server := range []string{"mariadb", "mysql"} {
		r := loadRecording(t, server)
		s := &session{Database: recordedDatabase(t), conn: &conn{mariaDB: server == "mariadb"}}
		schema := s.conn.schema()
		schema.show = r.show
		c, err := s.readCatalog(t.Context(), schema)
		require.NoError(t, err)
		s.catalog.Store(c)
		for _, write := range recordedWrites {
			want := write.invalidates
			if server == "mysql" {
				want = cmp.Or(write.onMySQL, want)
			}
			require.NotEmpty(t, r.Events[write.sql], "record the events again")
			assert.Equal(t, want, replay(t, s, server, slices.Concat(r.Head, r.Events[write.sql])), "%s: %s", server, write.sql)
		}
	}
}

// replay returns what a follower invalidates for some events.
func replay(t *testing.T, s *session, flavor string, events []byte) (names string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		cache := new(notingCache)
		stream := replayed{receive: func(changes *follow.Changes) {
			d, parser := newDecoder(ctx, s), replication.NewBinlogParser()
			d.begin(changes)
			parser.SetFlavor(flavor)
			parser.SetRowsEventDecodeFunc(d.decodeRows)
			assert.NoError(t, parser.ParseReader(bytes.NewReader(events), d.HandleEvent))
		}}
		f := follow.Follower{Mapping: s.Mapping, Database: stream, Log: slog.New(slog.DiscardHandler),
			Connect: func(context.Context, api.Mapping) (follow.Cache, error) { return cache, nil }}
		require.NoError(t, f.Run(ctx))
		slices.Sort(cache.names)
		names = strings.Join(slices.Compact(cache.names), " ")
	})
	return names
}

// replayed is a database and its stream, without heartbeats.
type replayed struct {
	follow.Database
	follow.Stream
	receive func(*follow.Changes)
}

func (r replayed) Open(context.Context, *follow.Follower, context.CancelCauseFunc) (follow.Stream, api.Mapping, error) {
	return r, api.Mapping{}, nil
}
func (replayed) Watch(context.Context, *follow.Follower)             {}
func (replayed) Start(context.Context) error                         { return nil }
func (replayed) AwaitVisible(context.Context, []follow.Commit) error { return nil }
func (replayed) Reconnect(ctx context.Context) error                 { return nap.Sleep(ctx, time.Hour) }
func (replayed) Close()                                              {}

func (r replayed) Receive(ctx context.Context, changes *follow.Changes) error {
	r.receive(changes)
	return nap.Sleep(ctx, time.Hour)
}

type notingCache struct {
	follow.Cache
	mu    sync.Mutex
	names []string
}

func (c *notingCache) Invalidate(_ context.Context, keys ...string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names = append(c.names, keys...)
	return nil
}

func (c *notingCache) FlushPrefix(ctx context.Context, prefix string) error {
	return c.Invalidate(ctx, prefix+"*")
}
func (*notingCache) Close() error { return nil }
