package lease

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

// script runs the file in testdata/ that has the name of the test, without Test.
//
// A file is a schedule: commands for the shard, the clock and a small database, each with the
// replies that it caused. testdata/README.md lists the commands.
func script(t *testing.T) {
	w := newWorld()
	path := filepath.Join("testdata", strings.TrimPrefix(t.Name(), "Test"))
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		w.replies = nil
		a := readArgs(d)
		reply, err := w.do(a)
		require.NoError(t, err, d.Pos)
		if d.Cmd != "close" {
			require.NoError(t, check(w.table, w.now, w.stored), d.Pos)
		}
		lines := w.replies
		if reply != "" {
			lines = append([]string{reply}, lines...)
		}
		return strings.Join(lines, "\n")
	})
}

// Every file in testdata/ has its test.
func TestEveryScriptIsRun(t *testing.T) {
	source := ""
	tests, err := desktop.Glob("*_test.go")
	require.NoError(t, err)
	for _, f := range tests {
		b, err := os.ReadFile(f)
		require.NoError(t, err)
		source += string(b)
	}
	files, err := os.ReadDir("testdata")
	require.NoError(t, err)
	for _, f := range files {
		if f.Name() == "README.md" || desktop.IsLitter(f.Name()) {
			continue
		}
		require.True(t, strings.Contains(source, "func Test"+f.Name()+"(t *testing.T)"), "no test runs testdata/%s", f.Name())
	}
}

// world is a shard on its owner, with clients and their database.
type world struct {
	now    int64
	table  *Table
	store  *mapStore
	tags   *TagTable
	limits Limits
	noted  bool  // the epoch had fenced intents
	bound  int64 // the longest bounded intent of the epoch

	replies []string
	waiting map[string]*scriptReader

	rows  map[string]string // the database
	fence Token             // its fence row
	used  bool              // the script has a database
	loads map[string]string // the rows that readers read
}

func newWorld() *world {
	w := &world{
		now:     100 * second,
		limits:  DefaultLimits(),
		waiting: make(map[string]*scriptReader),
		rows:    make(map[string]string),
		loads:   make(map[string]string),
	}
	w.start(5, Start{})
	return w
}

func (w *world) start(epoch uint32, s Start) {
	w.store, w.tags = newMapStore(), NewTagTable(w.limits.Tags, tagSecret)
	w.table = New(NewSequence(epoch), w.store, w.tags, w.limits, s)
	w.noted, w.bound = false, 0
}

func (w *world) stored(key string) bool { return w.store.items[key] != nil }

// scriptReader is a named reader.
type scriptReader struct {
	w         *world
	name, key string
	parked    bool
}

func (r *scriptReader) Park() Reader {
	r.parked = true
	r.w.waiting[r.name] = r
	r.w.reply("%s: waits", r.name)
	return r
}

func (r *scriptReader) Answer(a *Answer) {
	if r.parked && r.w.waiting[r.name] != r {
		r.w.reply("%s: SECOND ANSWER", r.name)
	}
	delete(r.w.waiting, r.name)
	r.w.reply("%s: %s", r.name, r.w.showAnswer(r.key, a))
}

func (w *world) reply(format string, a ...any) {
	w.replies = append(w.replies, fmt.Sprintf(format, a...))
}

func (w *world) showAnswer(key string, a *Answer) string {
	s := ""
	switch a.Kind {
	case Hit:
		s = "VA " + w.showItem(key, &a.Item)
		if a.Won {
			s += fmt.Sprintf(" W %s e=%s", show(a.Token), dur(a.For))
		}
		if a.Stale {
			s += " X"
		}
		if a.Taken {
			s += " Z"
		}
	case Granted:
		s = fmt.Sprintf("LE %s e=%s", show(a.Token), dur(a.For))
		if a.Doubt {
			s += " D"
		}
	case Busy:
		s = "WT e=" + dur(a.For)
	case UseSource:
		s = "QU"
		if a.Quarantined {
			s += " e=" + dur(a.For)
		}
		if a.InDoubt {
			s += " X"
		}
		if a.Refused != 0 {
			s += " r=" + string(a.Refused)
		}
	case Empty:
		s = "EN"
	case Unavailable:
		s = "SERVER_ERROR unavailable"
	}
	return s
}

func (w *world) showItem(key string, it *Item) string {
	s := string(it.Value) + " c=" + show(it.Version)
	if it.CAS != 0 {
		s = fmt.Sprintf("%s c=%d", it.Value, it.Shown())
	}
	if w.used && w.row(key) != string(it.Value) {
		s += " (older than the source)"
	}
	return s
}

func (w *world) row(key string) string {
	if v, ok := w.rows[key]; ok {
		return v
	}
	return "v0"
}

func dur(ns int64) string { return time.Duration(ns).String() }
