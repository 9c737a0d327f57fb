package sqlcache_test

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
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

const (
	loginOfToken  = "SELECT m.id, name, expires FROM login JOIN member m ON m.id = member_id WHERE token = $1"
	topicByID     = "SELECT title, board_id FROM topic WHERE id = $1"
	postsOfTopic  = "SELECT p.id, body, likes, name FROM post p JOIN member m ON m.id = member_id WHERE topic_id = $1 ORDER BY p.id LIMIT 20"
	topicsOfBoard = `SELECT t.id, title, name, (SELECT count(*) FROM post WHERE topic_id = t.id)
		FROM topic t JOIN member m ON m.id = member_id WHERE board_id = $1 ORDER BY t.id DESC LIMIT 20`
	bestMembers = "SELECT name, sum(likes), count(*) FROM post JOIN member m ON m.id = member_id GROUP BY name ORDER BY 2 DESC, 1 LIMIT $1"
)

// forum is the database code of a small web application, with a PostgreSQL of its own.
type forum struct {
	db               *sql.DB
	database, others func() int // clocks, see ticksOf
}

func newForum(b *testing.B, driver string, cached bool) *forum {
	w := followed.New(b, database.Postgres, forumSchema, "fsync=on", "full_page_writes=on")
	f := &forum{db: w.Open(driver, w.Server.DSN("postgres")), database: ticksOf(b, w)}
	pids := []int{os.Getpid()}
	if cached {
		w.Map("tables = ['*']\nby_index = ['*']")
		db, err := sqlcache.Open(w.Start().Client(client.Options{Logger: slog.New(slog.DiscardHandler)}), driver, w.Server.DSN("postgres"), sqlcache.Options{})
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, db.Close()) })
		f.db, pids = db, append(pids, w.Node.PID())
	}
	f.db.SetMaxIdleConns(16)
	f.others = func() (n int) {
		for _, pid := range pids {
			n += ownTicks(b, pid)
		}
		return n
	}
	return f
}

func ownTicks(b *testing.B, pid int) int {
	proc, err := procfs.NewProc(pid)
	require.NoError(b, err)
	s, err := proc.Stat()
	require.NoError(b, err)
	return int(s.UTime + s.STime)
}

func (f *forum) read(statement string, arg any, into ...any) error {
	rows, err := f.db.Query(statement, arg)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
	}
	return rows.Err()
}

func (f *forum) topic(id int) error { return f.read(topicByID, id, new(string), new(int)) }

func (f *forum) posts(topic int) error {
	return f.read(postsOfTopic, topic, new(int), new(string), new(int), new(string))
}

func (f *forum) ranking(int) error { return f.read(bestMembers, 10, new(string), new(int), new(int)) }

func (f *forum) like(topic int) error {
	_, err := f.db.Exec("UPDATE post SET likes = likes + 1 WHERE id = $1", topic+500*rand.N(20))
	return err
}

type forumRequest func(f *forum, topic int) error

// page checks the session, and shows a board or a topic. One in writeEvery first likes a post.
func page(writeEvery int) forumRequest {
	return func(f *forum, topic int) error {
		err := f.read(loginOfToken, fmt.Sprint("token", rand.N(200)), new(int), new(string), new(time.Time))
		if rand.N(writeEvery) == 0 {
			err = errors.Join(err, f.like(topic))
		} else if rand.N(3) == 0 {
			return errors.Join(err, f.read(topicsOfBoard, topic%20, new(int), new(string), new(string), new(int)))
		}
		return errors.Join(err, f.topic(topic), f.posts(topic))
	}
}

// forumTotals are the sums of some rounds.
type forumTotals struct {
	requests         atomic.Int64
	took             time.Duration
	database, others int
}

func (f *forum) serve(b *testing.B, request forumRequest, callers int, length time.Duration, sum *forumTotals) {
	database, others, began := f.database(), f.others(), time.Now()
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for time.Since(began) < length && assert.NoError(b, request(f, rand.N(500))) {
				sum.requests.Add(1)
			}
		})
	}
	all.Wait()
	sum.took += time.Since(began)
	sum.others += f.others() - others
	sum.database += f.database() - database
}

// BenchmarkForum runs the bare driver and the connector in turns; each iteration is a round of both. docs/reference/benchmarks.md has the method, and is
// written from this output. It needs Linux.
func BenchmarkForum(b *testing.B) {
	for _, c := range []struct {
		name, driver string
		request      forumRequest
		callers      int
	}{
		{"a row by its key", "pgx", (*forum).topic, 1},
		{"a join of 20 rows", "pgx", (*forum).posts, 1},
		{"a report over 10,000 rows", "pgx", (*forum).ranking, 1},
		{"a write", "pgx", (*forum).like, 1},
		{"a write, 16 callers", "pgx", (*forum).like, 16},
		{"a page, 1 in 100 writes", "pgx", page(100), 1},
		{"a page, 1 in 20 writes", "pgx", page(20), 1},
		{"a page, 1 in 2 writes", "pgx", page(2), 1},
		{"a page, 1 in 100 writes, 16 callers", "pgx", page(100), 16},
		{"a page, 1 in 20 writes, 16 callers", "pgx", page(20), 16},
		{"a page, 1 in 2 writes, 16 callers", "pgx", page(2), 16},
		{"a page, 1 in 20 writes, lib/pq", "postgres", page(20), 1},
		{"a page, 1 in 2 writes, lib/pq", "postgres", page(2), 1},
	} {
		b.Run(c.name, func(b *testing.B) {
			forums := []*forum{newForum(b, c.driver, false), newForum(b, c.driver, true)}
			for _, f := range forums {
				f.serve(b, c.request, c.callers, 3*time.Second, new(forumTotals))
			}
			var sums [2]forumTotals
			for b.Loop() {
				for i, f := range forums {
					f.serve(b, c.request, c.callers, 400*time.Millisecond, &sums[i])
				}
			}
			for i, way := range []string{"bare", "cached"} {
				const microsPerTick = 10_000
				sum, requests := &sums[i], float64(sums[i].requests.Load())
				b.ReportMetric(requests/sum.took.Seconds(), way+"-requests/s")
				b.ReportMetric(float64(sum.database)*microsPerTick/requests, way+"-database-µs")
				b.ReportMetric(float64(sum.database+sum.others)*microsPerTick/requests, way+"-all-µs")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
