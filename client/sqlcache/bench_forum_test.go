package sqlcache_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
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

// forum is one instance of a small web application.
type forum struct {
	db   *sql.DB
	pool pgxcache.Conn // in place of db, unless it is nil
}

func (f *forum) exec(ctx context.Context, statement string, arg any) (err error) {
	if f.pool != nil {
		_, err = f.pool.Exec(ctx, statement, arg)
	} else {
		_, err = f.db.ExecContext(ctx, statement, arg)
	}
	return err
}

func (f *forum) read(statement string, arg any, into ...any) error {
	if f.pool != nil {
		rows, _ := f.pool.Query(context.Background(), statement, arg)
		_, err := pgx.ForEachRow(rows, into, func() error { return nil })
		return err
	}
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
	return f.exec(context.Background(), "UPDATE post SET likes = likes + 1 WHERE id = $1", topic+500*rand.N(20))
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

// BenchmarkForum runs the bare driver and the connector in turns; each iteration is a round of both. `make netbench` runs it, and
// docs/reference/benchmarks.md describes the traffic. Each side has its own PostgreSQL, which commits to a disk. CPU times
// include idle work and the other writer, which is a large part at these few hundred requests a second.
func BenchmarkForum(b *testing.B) {
	sites := []*site{newSite(b), newSite(b).withCache()}
	usual := traffic{callers: 8, pause: 20 * time.Millisecond}
	cold := usual
	cold.cold = true
	for _, c := range []struct {
		name, driver string
		request      forumRequest
		traffic      traffic
	}{
		{"a page, 1 in 100 writes, cold start", "pgx", page(100), cold},
		{"a row by its key", "pgx", (*forum).topic, usual},
		{"a join of 20 rows", "pgx", (*forum).posts, usual},
		{"a report over 10,000 rows", "pgx", (*forum).ranking, usual},
		{"a page, 1 in 100 writes", "pgx", page(100), usual},
		{"a page, 1 in 20 writes", "pgx", page(20), usual},
		{"a page, 1 in 20 writes, lib/pq", "postgres", page(20), usual},
		{"a page, 1 in 20 writes, rush", "pgx", page(20), rush},
		{"a page, 1 in 2 writes", "pgx", page(2), usual},
		{"a page, 1 in 2 writes, rush", "pgx", page(2), rush},
		{"a write", "pgx", (*forum).like, usual},
		{"a write, rush", "pgx", (*forum).like, rush},
		{"pgxpool: a row by its key", "pgxpool", (*forum).topic, usual},
		{"pgxpool: a join of 20 rows", "pgxpool", (*forum).posts, usual},
		{"pgxpool: a page, 1 in 100 writes", "pgxpool", page(100), usual},
		{"pgxpool: a page, 1 in 20 writes", "pgxpool", page(20), usual},
		{"pgxpool: a page, 1 in 20 writes, rush", "pgxpool", page(20), rush},
		{"pgxpool: a write", "pgxpool", (*forum).like, usual},
	} {
		b.Run(c.name, func(b *testing.B) {
			for _, s := range sites {
				s.instances = []*forum{s.newForum(b, c.driver), s.newForum(b, c.driver)}
				if !c.traffic.cold {
					s.warmUp(b, c.request)
				}
			}
			var sums [2]siteTotals
			for b.Loop() {
				for i, s := range sites {
					s.serve(b, c.request, c.traffic, time.Second, &sums[i])
				}
			}
			sums[0].report(b, "bare")
			sums[1].report(b, "cached")
			b.ReportMetric(0, "ns/op")
		})
	}
}
