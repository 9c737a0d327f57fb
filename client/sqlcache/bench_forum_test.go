package sqlcache_test

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

const forumSchema = `
CREATE TABLE member AS SELECT i AS id, 'member ' || i AS name FROM generate_series(0, 199) i;
CREATE TABLE login AS SELECT 'token' || i AS token, i AS member_id, timestamptz '2100-01-01' AS expires FROM generate_series(0, 199) i;
CREATE TABLE topic AS SELECT i AS id, i % 20 AS board_id, i % 200 AS member_id, 'topic ' || i AS title FROM generate_series(0, 499) i;
CREATE TABLE post AS SELECT i AS id, i % 500 AS topic_id, i / 7 % 200 AS member_id, repeat('words ', 30) AS body, 0 AS likes FROM generate_series(0, 9999) i;
ALTER TABLE member ADD PRIMARY KEY (id); ALTER TABLE login ADD PRIMARY KEY (token); ALTER TABLE topic ADD PRIMARY KEY (id); ALTER TABLE post ADD PRIMARY KEY (id);
CREATE INDEX ON topic (board_id); CREATE INDEX ON post (topic_id); ANALYZE`

// forum is the database code of a small web application.
type forum struct {
	b       *testing.B
	db      *sql.DB
	rng     *rand.Rand
	writing []time.Duration
}

// request checks the session, and shows a board or a topic. One in writeEvery first likes a post.
func (f *forum) request(writeEvery int) {
	read := func(statement string, arg any) {
		_, err := textOf(f.b.Context(), f.db, statement, arg)
		require.NoError(f.b, err)
	}
	topic := f.rng.IntN(500)
	read("SELECT m.id, name, expires FROM login JOIN member m ON m.id = member_id WHERE token = $1", fmt.Sprint("token", f.rng.IntN(200)))
	if f.rng.IntN(writeEvery) == 0 {
		began := time.Now()
		_, err := f.db.Exec("UPDATE post SET likes = likes + 1 WHERE id = $1", topic+500*f.rng.IntN(20))
		require.NoError(f.b, err)
		f.writing = append(f.writing, time.Since(began))
	} else if f.rng.IntN(3) == 0 {
		read(`SELECT t.id, title, name, (SELECT count(*) FROM post WHERE topic_id = t.id)
			FROM topic t JOIN member m ON m.id = member_id WHERE board_id = $1 ORDER BY t.id DESC LIMIT 20`, topic%20)
		return
	}
	read("SELECT title, board_id FROM topic WHERE id = $1", topic)
	read("SELECT p.id, body, likes, name FROM post p JOIN member m ON m.id = member_id WHERE topic_id = $1 ORDER BY p.id LIMIT 20", topic)
}

// BenchmarkForum measures the processor time of all processes of a durable PostgreSQL, and of the follower, which the bare driver does without.
// It needs Linux.
func BenchmarkForum(b *testing.B) {
	for _, name := range drivers {
		for _, writeEvery := range []int{20, 2} {
			for _, way := range []string{"bare", "cached"} {
				b.Run(fmt.Sprintf("%s/one in %d writes/%s", name, writeEvery, way), func(b *testing.B) {
					w := followed.New(b, database.Postgres, forumSchema, "fsync=on", "full_page_writes=on")
					f := &forum{b: b, db: w.Open(name, w.Server.DSN("postgres")), rng: rand.New(rand.NewPCG(1, 1))}
					if way == "cached" {
						w.Map("tables = ['*']\nby_index = ['*']")
						f.db = newInstance(b, w.Start(), innerOf(b, name, w.Server.DSN("postgres")), 0).DB
					}
					for range 2000 {
						f.request(writeEvery)
					}
					ticks := ticksOf(b, w)
					before := ticks()
					f.writing = nil
					for b.Loop() {
						f.request(writeEvery)
					}
					b.ReportMetric(float64(ticks()-before)*10_000/float64(b.N), "db-µs/op")
					if slices.Sort(f.writing); len(f.writing) > 0 {
						b.ReportMetric(f.writing[len(f.writing)/2].Seconds()*1000, "write-ms")
					}
				})
			}
		}
	}
}
