package verify

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/server/admin/api"
)

const grace = 10 * time.Second

// world is a cache in memory in front of database.SQLite, with a simulated clock. Writers act when the job calls the cache.
type world struct {
	t       *testing.T
	job     Job
	values  map[string]*Value
	version uint64
	tier    string

	peeks     int
	afterPeek map[int]func() // by the number of the peek, from 1
	onCall    func() error
}

// inWorld runs a test with so many rows, all cached with the price 100.
func inWorld(t *testing.T, rows int, test func(t *testing.T, w *world)) {
	bubble.Test(t, func(t *testing.T) {
		db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "db")+"?_pragma=synchronous(off)")
		require.NoError(t, err)
		defer db.Close()
		db.SetMaxIdleConns(0) // the job leaves its connections unable to write
		_, err = db.Exec("CREATE TABLE price (id INTEGER PRIMARY KEY, cents INTEGER)")
		require.NoError(t, err)
		m, err := mapping.Parse([]byte(`rule = [{key = "price:{id:int}", query = "SELECT cents FROM price WHERE id = {id}"}]`))
		require.NoError(t, err)
		w := &world{t: t, values: map[string]*Value{}, afterPeek: map[int]func(){}, onCall: func() error { return nil }}
		w.job = Job{Cache: w, Database: Database{db, database.SQLite, time.Minute}, Mapping: m, Rate: 20, Grace: grace, AfterStep: func() error { return nil }}
		for id := range rows {
			w.commit(id, 100)
			w.fill(id, 100)
		}
		test(t, w)
	})
}

func (w *world) commit(id, cents int) {
	_, err := w.job.Database.DB.Exec("REPLACE INTO price VALUES (?, ?)", id, cents)
	require.NoError(w.t, err)
}

func (w *world) fill(id, cents int) {
	w.version++
	w.values[fmt.Sprint("price:", id)] = &Value{Data: []byte(strconv.Itoa(cents)), Version: w.version, Age: time.Hour}
}

// after lets a writer act once, when so much time has passed.
func (w *world) after(d time.Duration, act func()) {
	start, done := time.Now(), false
	w.onCall = func() error {
		if !done && time.Since(start) >= d {
			done = true
			act()
		}
		return nil
	}
}

func (w *world) run() Report {
	s := NewState()
	require.NoError(w.t, w.job.Run(w.t.Context(), s))
	return s.Report
}

func (w *world) requireChanged() {
	r := w.run()
	require.Zero(w.t, r.Different)
	require.Len(w.t, r.Reasons, 1)
	require.Equal(w.t, changed, r.Reasons[0].Reason)
}

func (w *world) Keys(_ context.Context, cursor string) (*api.Keys, error) {
	page := &api.Keys{}
	for _, key := range slices.Sorted(maps.Keys(w.values)) {
		if key > cursor && len(page.Keys) < 7 {
			page.Keys, page.Cursor = append(page.Keys, api.Key{Name: api.Name{Key: key}, Tier: w.tier}), key
		}
	}
	return page, w.onCall()
}

func (w *world) Peek(_ context.Context, keys [][]byte) (values []*Value, err error) {
	err = w.onCall()
	for _, key := range keys {
		values = append(values, w.values[string(key)])
	}
	if w.peeks++; w.afterPeek[w.peeks] != nil {
		w.afterPeek[w.peeks]()
	}
	return values, err
}

func (w *world) Invalidate(_ context.Context, keys [][]byte) error {
	if err := w.onCall(); err != nil {
		return err
	}
	for _, key := range keys {
		delete(w.values, string(key))
	}
	return nil
}

func TestWriterThatBypassesTheCacheIsFound(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.commit(0, 200)
		w.after(time.Second, func() { w.commit(0, 300) }) // a row that keeps changing does not hide it
		r := w.run()
		require.Len(t, r.Differences, 1)
		require.Equal(t, Mismatch{Cache: "100", Database: "300"}, r.Differences[0].Mismatch)
		require.Equal(t, time.Hour.Milliseconds(), r.Differences[0].AgeMS)
		require.Len(t, w.values, 1, "it invalidates only by choice")
	})
}

// 1 the job reads 100 in the cache. 2 An intent hides the value, and its writer commits 200. 3 The job reads 200.
func TestUpdateBetweenCacheAndDatabase(t *testing.T) {
	inWorld(t, 1, func(_ *testing.T, w *world) {
		w.afterPeek[1] = func() { clear(w.values); w.commit(0, 200) }
		w.requireChanged()
	})
}

// 1 the job reads 100 in the cache. 2 An update to 200. 3 The job reads 200. 4 An update back to 100, and a fill. All of it repeats:
// the job always sees 100 in the cache and 200 in the database, and yet no reader gets a stale value.
func TestRowChangesAndChangesBack(t *testing.T) {
	inWorld(t, 1, func(_ *testing.T, w *world) {
		away := func() { clear(w.values); w.commit(0, 200) }
		w.afterPeek = map[int]func(){1: away, 2: away}
		w.onCall = func() error { w.commit(0, 100); w.fill(0, 100); return nil }
		w.requireChanged()
	})
}

// 1 a writer without an intent commits 200. 2 The job reads 100 in the cache, 200, and would read 100 again. 3 The writer invalidates.
func TestWriterBetweenCommitAndInvalidation(t *testing.T) {
	inWorld(t, 1, func(_ *testing.T, w *world) {
		w.commit(0, 200)
		w.after(grace-time.Millisecond, func() { clear(w.values) })
		w.requireChanged()
	})
}

// As before, but the job is interrupted after 2 and continues at once.
func TestResumedJobWaitsForTheWriter(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.commit(0, 200)
		w.after(grace-time.Millisecond, func() { clear(w.values) })
		s := &State{Listed: true, Suspects: []suspect{{Key: []byte("price:0"), Version: w.version}}}
		require.NoError(t, w.job.Run(t.Context(), s))
		require.Zero(t, s.Report.Different)
	})
}

// 1 a writer stores 200 in the cache. 2 The job reads that, and 100 in the database. 3 The writer commits. The version stays.
func TestWriterThatStoresBeforeItCommits(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.fill(0, 200)
		w.after(time.Second, func() { w.commit(0, 200) })
		require.EqualValues(t, 1, w.run().Same)
	})
}

// As before. 4 The job reads 200 in the cache again. 5 An update to 300. 6 The job reads 300.
func TestUpdateBeforeTheSecondSnapshot(t *testing.T) {
	inWorld(t, 1, func(_ *testing.T, w *world) {
		w.fill(0, 200)
		w.after(time.Second, func() { w.commit(0, 200) })
		w.afterPeek[2] = func() { clear(w.values); w.commit(0, 300) }
		w.requireChanged()
	})
}

func TestValuesOnDiskAreReadOnlyByChoice(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.tier = api.TierDisk
		require.Equal(t, onDisk, w.run().Reasons[0].Reason)
		require.Zero(t, w.peeks)
		w.job.Disk = true
		require.EqualValues(t, 1, w.run().Same)
	})
}

func TestRateIsBoundedAndSuspectsWaitTogether(t *testing.T) {
	inWorld(t, 40, func(t *testing.T, w *world) {
		start := time.Now()
		require.EqualValues(t, 40, w.run().Same)
		require.GreaterOrEqual(t, time.Since(start), 2*time.Second)
		for id := range 40 {
			w.fill(id, 1)
		}
		start = time.Now()
		require.EqualValues(t, 40, w.run().Different)
		require.Less(t, time.Since(start), grace+3*time.Second)
	})
}

func TestResumeCountsEachKeyOnce(t *testing.T) {
	for _, every := range []int{4, 5, 6, 7} {
		inWorld(t, 20, func(t *testing.T, w *world) {
			for id := range 9 {
				w.fill(id, 1)
			}
			w.job.Invalidate = true
			calls, away := 0, errors.New("away")
			w.onCall = func() error {
				if calls++; calls%every == 0 {
					return away
				}
				return nil
			}
			s := NewState()
			for err := w.job.Run(t.Context(), s); err != nil; err = w.job.Run(t.Context(), s) {
				require.ErrorIs(t, err, away)
				saved, err := json.Marshal(s)
				require.NoError(t, err)
				s = NewState()
				require.NoError(t, json.Unmarshal(saved, s))
			}
			require.Equal(t, []int64{11, 9, 9, 0}, []int64{s.Report.Same, s.Report.Different, s.Report.Invalidated, s.Report.Skipped})
			require.Len(t, w.values, 11)
		})
	}
}

func TestValueWithParts(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		part, page := w.values["price:0"], w.values["price:1"]
		page.Flags, page.Data = reserved.JoinParts(parts.List{"price:0": parts.DigestOf(0, part.Data)}.Bytes(), 0, page.Data)
		require.EqualValues(t, 2, w.run().Same)
		w.commit(1, 200)
		require.EqualValues(t, 1, w.run().Different, "readers get this value")
		w.commit(0, 200)
		w.fill(0, 200)
		w.requireChanged()
	})
}

func TestASideKeyIsSkipped(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.values["price:0"+reserved.SideSuffix(7)] = &Value{Data: []byte(`"of another type"`)}
		report := w.run()
		require.Equal(t, []int64{2, 0, 1}, []int64{report.Same, report.Different, report.Skipped})
		require.Equal(t, sideKey, report.Reasons[0].Reason)
		require.False(t, report.HasGaps())
	})
}

func TestAGenerationIsSkipped(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.values["price:0"].Data = []byte(`"` + reserved.GenerationPrefix + `ABC"`)
		report := w.run()
		require.Equal(t, []int64{1, 0, 1}, []int64{report.Same, report.Different, report.Skipped})
		require.False(t, report.HasGaps())
	})
}
