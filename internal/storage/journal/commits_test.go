package journal

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// afterKill returns the files as a killed process leaves them, with all that was not synced.
func (d *faultyDisk) afterKill() *faultyDisk {
	return &faultyDisk{MemFS: d.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})}
}

func (d *faultyDisk) names(t *testing.T, matches func(string) bool) []string {
	names, err := d.List("journal")
	require.NoError(t, err)
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool { return !matches(name) })
}

func (d *faultyDisk) content(t *testing.T, name string) []byte {
	content, err := d.config().readFile("journal/" + name)
	require.NoError(t, err)
	return content
}

func (d *faultyDisk) replace(t *testing.T, name string, content []byte) {
	f, err := d.MemFS.Create("journal/"+name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write(content)
	require.NoError(t, errors.Join(err, f.Close()))
}

func isManifestName(name string) bool { return strings.HasPrefix(name, "MANIFEST") }

// churn commits random changes, and applies them to rows too.
func churn(t *testing.T, db *DB, rng *rand.Rand, rows map[string]string, commits int) {
	for range commits {
		gone, key := fmt.Sprint(rng.IntN(200)), fmt.Sprint(rng.IntN(200))
		db.Delete([]byte(gone))
		delete(rows, gone)
		rows[key] = fmt.Sprint(rng.Int(), strings.Repeat("x", rng.IntN(20_000)))
		commit(t, db, key, rows[key])
	}
}

// Each journal has had some processes, and the last one was stopped or killed, perhaps while it had several logs.
func TestSchedule_D15_ADamagedJournalHasTheConfirmedStateOrAnError(t *testing.T) {
	harms := map[string]func(rng *rand.Rand, content []byte) []byte{
		"changed": func(rng *rand.Rand, content []byte) []byte {
			used := max(1, len(strings.TrimRight(string(content), "\x00")))
			content[rng.IntN(used)] ^= 1 << rng.IntN(8)
			return content
		},
		"changed near its end": func(rng *rand.Rand, content []byte) []byte {
			content[len(content)-1-rng.IntN(min(len(content), 100))] ^= 1 << rng.IntN(8)
			return content
		},
		"cut":     func(rng *rand.Rand, content []byte) []byte { return content[:rng.IntN(len(content))] },
		"emptied": func(*rand.Rand, []byte) []byte { return nil },
		"deleted": nil,
	}
	behind := make(map[bool]int) // by whether the file is a log
	for seed := range uint64(6) {
		rng, want := rand.New(rand.NewPCG(seed, 16)), make(map[string]string)
		d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
		for process := range 2 {
			db, err := d.config().Open(process == 0)
			require.NoError(t, err)
			churn(t, db, rng, want, 1+rng.IntN(300))
			killed := d.afterKill()
			require.NoError(t, db.Close())
			if rng.IntN(2) == 0 {
				d = killed
			}
		}
		for _, name := range d.names(t, func(string) bool { return true }) {
			for _, kind := range slices.Sorted(maps.Keys(harms)) {
				harmed, content := d.afterKill(), d.content(t, name)
				if kind == "deleted" {
					require.NoError(t, harmed.Remove("journal/"+name))
				} else if len(content) > 0 {
					harmed.replace(t, name, harms[kind](rng, content))
				}
				rows, err := harmed.checkedRows()
				require.True(t, err != nil || maps.Equal(want, rows), "seed %d: %s was %s", seed, name, kind)
				if errors.Is(err, ErrBehind) {
					behind[isLogName(name)]++
				}
				if name == ConfirmedName {
					require.NoError(t, err, "a power failure can do anything to this file")
				}
			}
		}
	}
	require.Positive(t, behind[true])
	require.Positive(t, behind[false])
}

// checkedRows returns what a start would load.
func (d *faultyDisk) checkedRows() (map[string]string, error) {
	if _, err := d.config().Check(); err != nil {
		return nil, err
	}
	rows := make(map[string]string)
	return rows, d.config().Read(func(key, value []byte) error {
		rows[string(key)] = string(value)
		return nil
	})
}

// 1 A flush moves deletes from a log into a table. 2 The manifest is cut before that flush. 3 The newest log has the last commit.
func TestSchedule_D15_AGapBeforeTheNewestLogIsFound(t *testing.T) {
	d, db := create(t)
	commit(t, db, "session", "valid")
	require.NoError(t, db.replaceLogs(t.Context()))
	manifest := d.names(t, isManifestName)[0]
	before := d.content(t, manifest)
	db.Delete([]byte("session"))
	require.NoError(t, db.Commit())
	require.NoError(t, db.replaceLogs(t.Context()))
	commit(t, db, "other", "x")
	dir, err := d.OpenDir("journal")
	require.NoError(t, err)
	require.NoError(t, errors.Join(dir.Sync(), dir.Close())) // so the log with the delete is gone for good

	after := d.afterPowerFailure() // so the number of the last commit does not help
	after.replace(t, manifest, before)
	require.Contains(t, after.rows(t), "session")
	_, err = after.config().Check()
	require.ErrorIs(t, err, ErrBehind)
	require.ErrorContains(t, err, "commit 3 follows commit 1, because journal/"+manifest)
}

func TestSchedule_D15_ALostLogIsNamedUntilTheOlderStateIsOpened(t *testing.T) {
	d, db := create(t)
	commit(t, db, "session", "valid")
	after := d.afterKill()
	log := slices.Max(after.names(t, isLogName))
	require.NoError(t, after.Remove("journal/"+log))
	for range 2 {
		_, err := after.config().Check()
		require.ErrorIs(t, err, ErrBehind)
		require.ErrorContains(t, err, log)
	}

	accepted, err := after.config().Open(false)
	require.NoError(t, err)
	defer accepted.Close()
	_, err = after.afterPowerFailure().config().Check()
	require.NoError(t, err)
}

// The disk keeps a random part of what was not synced, at any moment of commits, flushes and shrinking.
func TestAPowerFailureAloneIsNoDamage(t *testing.T) {
	d, db := create(t)
	rng, want := rand.New(rand.NewPCG(3, 4)), make(map[string]string)
	for range 60 {
		churn(t, db, rng, want, 10)
		db.Shrink(0, 0)
		after := &faultyDisk{MemFS: d.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})}
		rows, err := after.checkedRows()
		require.NoError(t, err)
		require.Equal(t, want, rows)
	}
}

// writeUnnumbered commits a row without a number, as 0.16.0 does. It checks that such a process sees only these rows.
func writeUnnumbered(t *testing.T, c *Config, key string, visible ...string) {
	db, err := pebble.Open(c.Dir, c.options(c.fs()))
	require.NoError(t, err)
	it, err := db.NewIter(nil)
	require.NoError(t, err)
	var keys []string
	for it.First(); it.Valid(); it.Next() {
		keys = append(keys, string(it.Key()))
	}
	require.Equal(t, visible, keys)
	require.NoError(t, errors.Join(it.Close(), db.Flush(), db.Set([]byte(key), nil, pebble.Sync), db.Close()))
}

func TestCommitsWithoutNumbersAreNoGap(t *testing.T) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	var keys []string
	for _, pair := range [][2]string{{"a", "b"}, {"c", "d"}} {
		writeUnnumbered(t, d.config(), pair[0], keys...)
		require.True(t, d.endsCleanly(t))
		db, err := d.config().Open(false)
		require.NoError(t, err)
		commit(t, db, pair[1], "")
		require.NoError(t, db.Close())
		keys = append(keys, pair[:]...)
	}
	rows, err := d.checkedRows()
	require.NoError(t, err)
	require.Equal(t, keys, slices.Sorted(maps.Keys(rows)))
}

// No number can show that damage.
func TestSchedule_D15_AHoleInTheManifestOfAnUnnumberedJournalIsFound(t *testing.T) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	writeUnnumbered(t, d.config(), "a")
	writeUnnumbered(t, d.config(), "b", "a")
	name := slices.Max(d.names(t, isManifestName))
	manifest := d.content(t, name)
	manifest[manifestChunkHead] ^= 4
	d.replace(t, name, manifest)
	_, err := d.config().Check()
	require.ErrorIs(t, err, ErrBehind)
	require.ErrorContains(t, err, name)
}
