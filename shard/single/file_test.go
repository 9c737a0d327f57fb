package single

import (
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/shard"
)

const tempName = "state.tmp"

// failures has the errors of the steps of a write. Tests change it between writes: every
// method of a Keeper except Fenced waits for its write.
type failures struct {
	create, write, sync, rename, syncDir error
}

func failing() (disk, *failures) {
	f := new(failures)
	return disk{
		writeData: func(file *os.File, data []byte) (int, error) {
			if f.write != nil { // like a full disk, it writes half of the data before it fails
				n, _ := file.Write(data[:len(data)/2])
				return n, f.write
			}
			return file.Write(data)
		},
		before: func(s atomicfile.Step) error {
			return map[atomicfile.Step]error{
				atomicfile.StepCreate: f.create, atomicfile.StepSync: f.sync, atomicfile.StepRename: f.rename, atomicfile.StepSyncDir: f.syncDir,
			}[s]
		},
	}, f
}

// beforeRename returns a working disk that calls do before each rename.
func beforeRename(do func()) disk {
	d := realDisk
	d.before = func(s atomicfile.Step) error {
		if s == atomicfile.StepRename {
			do()
		}
		return nil
	}
	return d
}

func TestFailureBeforeRename(t *testing.T) {
	for name, fails := range map[string]failures{
		"create": {create: errIO}, "write": {write: errFull}, "sync": {sync: errIO},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			d, fail := failing()
			k := openOn(t, dir, few, d)
			before := k.State(0)
			onDisk, err := os.ReadFile(dir + "/" + stateName)
			require.NoError(t, err)

			*fail = fails
			require.ErrorIs(t, k.Note(t.Context(), 0, before.Epoch, fencedNote), ErrNotWritten)
			_, err = k.Raise(t.Context(), 0, before.Epoch, 0)
			require.ErrorIs(t, err, ErrNotWritten)
			require.Equal(t, before, k.State(0))
			now, err := os.ReadFile(dir + "/" + stateName)
			require.NoError(t, err)
			require.Equal(t, onDisk, now)

			*fail = failures{}
			k.mustNote(t, 0, fencedNote)
			k = reopen(t, k, dir, few)
			require.NotZero(t, k.State(0).DoubtBelow)
		})
	}
}

// After a failed rename a crash may bring back either state. If the Keeper continued with the old one,
// the disk could lack a note, removed by Quiet, that memory still has.
func TestUnknownWriteResult(t *testing.T) {
	for name, fails := range map[string]failures{"rename": {rename: errIO}, "directory": {syncDir: errIO}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			d, fail := failing()
			k := openOn(t, dir, few, d)
			k.mustNote(t, 0, fencedNote)
			e := k.State(0).Epoch

			*fail = fails
			require.ErrorIs(t, k.Quiet(t.Context(), []shard.ID{0}), ErrUnknown)
			*fail = failures{}
			require.ErrorIs(t, k.Note(t.Context(), 0, e, fencedNote), ErrUnknown)
			require.ErrorIs(t, k.Note(t.Context(), 1, e, fencedNote), ErrUnknown)
			require.ErrorIs(t, k.Intents(), ErrUnknown)

			k = reopen(t, k, dir, few)
			require.NoError(t, k.Intents())
			require.Equal(t, e+1, k.State(0).Epoch)
		})
	}
}

// A failed write fails all changes of its batch, and those that were queued behind it.
func TestFailedBatch(t *testing.T) {
	d, fail := failing()
	k := openOn(t, t.TempDir(), Options{}, d)
	fail.syncDir = errIO
	var wg sync.WaitGroup
	for s := range shard.ID(200) {
		wg.Go(func() {
			if err := k.Note(t.Context(), s, k.State(s).Epoch, fencedNote); err == nil {
				t.Error("noted on a failing disk")
			}
		})
	}
	wg.Wait()
	for s := range shard.ID(200) {
		require.Zero(t, k.State(s).Noted)
	}
}

func TestFailedStart(t *testing.T) {
	dir := t.TempDir()
	e := openKeeper(t, dir, few)
	before := e.State(0).Epoch
	require.NoError(t, e.Close())

	d, fail := failing()
	fail.write = errFull
	_, err := open(dir, few, d)
	require.ErrorIs(t, err, ErrNotWritten)
	fail.write, fail.syncDir = nil, errIO
	_, err = open(dir, few, d)
	require.ErrorIs(t, err, ErrUnknown)

	k := openKeeper(t, dir, few) // the failed starts released the lock
	require.Equal(t, before+2, k.State(0).Epoch, "the second start renamed the file")
}

// After a crash before the rename the old state counts.
func TestLeftoverTempFile(t *testing.T) {
	dir := t.TempDir()
	k := openKeeper(t, dir, few)
	e := k.State(0).Epoch
	st := k.published.Load().clone()
	require.NoError(t, k.Close())
	require.NoError(t, st.note(0, e, fencedNote))
	whole := encode(st)
	for _, temp := range [][]byte{whole, whole[:len(whole)/2], {}} {
		require.NoError(t, os.WriteFile(dir+"/"+tempName, temp, 0o600))
		k = openKeeper(t, dir, few)
		require.Zero(t, k.State(0).DoubtBelow)
		require.NoError(t, k.Close())
		require.NoFileExists(t, dir+"/"+tempName)
	}
	require.Equal(t, e+3, k.State(0).Epoch)
}

func TestDamagedState(t *testing.T) {
	dir := t.TempDir()
	k := openKeeper(t, dir, few)
	require.NoError(t, k.Close())
	path := dir + "/" + stateName
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	flipped := append([]byte(nil), good...)
	flipped[len(flipped)-5] ^= 1
	for name, text := range map[string][]byte{
		"empty": {}, "torn": good[:len(good)-1], "only a head": good[:40], "flipped": flipped,
		"zeros": make([]byte, len(good)), "text": []byte("hello\n"), "more": append(good[:len(good):len(good)], 'x'),
	} {
		require.NoError(t, os.WriteFile(path, text, 0o600))
		_, err := Open(dir, few)
		require.ErrorIs(t, err, ErrDamaged, name)
		require.ErrorContains(t, err, path)
		require.ErrorContains(t, err, "move the directory away")
		require.NotContains(t, err.Error(), "\n")
		now, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, text, now, "the file is unchanged")
	}

	newer := strings.Replace(string(good), formatName+" 1", formatName+" 2", 1)
	require.NoError(t, os.WriteFile(path, []byte(newer), 0o600))
	_, err = Open(dir, few)
	require.ErrorIs(t, err, ErrTooNew)
}

// A dangling link is not a missing state, and a pipe does not block Open.
func TestStateIsNotAFile(t *testing.T) {
	for want, put := range map[string]func(path string) error{
		"a symbolic link": func(path string) error { return os.Symlink(path+".away", path) },
		"a pipe":          func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"a directory":     func(path string) error { return os.Mkdir(path, 0o700) },
	} {
		dir := t.TempDir()
		path := dir + "/" + stateName
		require.NoError(t, put(path))
		done := make(chan error, 1)
		go func() {
			_, err := Open(dir, few)
			done <- err
		}()
		select {
		case err := <-done:
			require.ErrorIs(t, err, ErrDamaged, want)
			require.ErrorContains(t, err, path+" is damaged: it is not a file but "+want)
		case <-time.After(5 * time.Second):
			require.Fail(t, "Open hangs", want)
		}
		_, err := os.Lstat(path)
		require.NoError(t, err, "still there")
	}
}

// Open replaces a link or a pipe at the path of the temporary file.
func TestTempIsNotAFile(t *testing.T) {
	precious := t.TempDir() + "/precious"
	require.NoError(t, os.WriteFile(precious, []byte("x"), 0o600))
	for _, put := range []func(path string) error{
		func(path string) error { return os.Symlink(precious, path) },
		func(path string) error { return syscall.Mkfifo(path, 0o600) },
	} {
		dir := t.TempDir()
		require.NoError(t, put(dir+"/"+tempName))
		done := make(chan error, 1)
		go func() {
			k, err := Open(dir, few)
			if err == nil {
				err = k.Close()
			}
			done <- err
		}()
		select {
		case err := <-done:
			require.NoError(t, err)
		case <-time.After(5 * time.Second):
			require.Fail(t, "Open hangs")
		}
	}
	text, err := os.ReadFile(precious)
	require.NoError(t, err)
	require.Equal(t, "x", string(text))
}

// Wrong numbers are damage, too, even with the right checksum.
func TestImpossibleState(t *testing.T) {
	for name, spoil := range map[string]func(*state){
		"no epoch":         func(st *state) { st.shards[1].Epoch = 0 },
		"epoch too large":  func(st *state) { st.shards[1].Epoch = shard.MaxEpoch + 1 },
		"doubt in its own": func(st *state) { st.shards[1].DoubtBelow = st.shards[1].Epoch.Base() + 1 },
		"too long":         func(st *state) { st.shards[1].Noted.Bounded = time.Hour },
		"too few":          func(st *state) { st.shards = st.shards[1:] },
		"no cluster":       func(st *state) { st.cluster = "" },
		"no node":          func(st *state) { st.node = "" },
	} {
		st := first(few.settings(), 5)
		spoil(st)
		_, err := decode(encode(st))
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

func TestEncodeDecode(t *testing.T) {
	st := first(few.settings(), 5)
	st.shards[1] = State{Epoch: 9, DoubtBelow: shard.Epoch(9).Base(), Noted: Note{Fenced: true, Bounded: 1500 * time.Millisecond}}
	back, err := decode(encode(st))
	require.NoError(t, err)
	require.Equal(t, st, back)
}

func TestBadDirectory(t *testing.T) {
	file := t.TempDir() + "/file"
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for _, dir := range []string{file, file + "/below"} {
		_, err := Open(dir, few)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "\n")
	}
	// An unreadable state is not a missing one.
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/"+stateName, 0o700))
	_, err := Open(dir, few)
	require.Error(t, err)
}

// The format must not change: clusters import the directories of released programs.
func TestReleasedStateFile(t *testing.T) {
	st := first(Options{Shards: 2, Node: "a", ClusterID: "c"}.settings(), 5)
	require.NoError(t, st.restart())
	require.NoError(t, st.note(0, 6, Note{Fenced: true, Bounded: time.Second}))
	require.NoError(t, st.restart())
	require.Equal(t, "leasecache-state 1 d0ff22484dd00a5135fe6d8fa5ed5044701d4ab3a89eb7f88a7b689d5455243d\n"+
		`{"cluster":"c","node":"a","shards":2,"session_ttl_ms":3000,"longest_intent_ms":60000,"map_version":7,"session":7,`+
		`"states":[{"epoch":7,"doubt_below":7696581394432,"bounded_ms":1000},{"epoch":7}]}`, string(encode(st)))
}
