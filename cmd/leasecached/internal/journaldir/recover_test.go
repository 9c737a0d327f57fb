package journaldir

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus"
)

const cartKey, cartValue = "cart:1", "a pound of tea"

var (
	thisNode = consensus.Mark{Cluster: "c", Birth: "this"}
	carts    = shard.Declaration{Changes: 1, Prefixes: shard.Prefixes{"cart:"}, Since: []uint64{1}}
)

// process is one start of a node with a single shard.
type process struct {
	Config
	t        *testing.T
	hasPeers bool
	lock     sync.Mutex
	store    *durable.Store // nil until Config.Store is called
	combined *File
}

func newProcess(t *testing.T, dataDir string) *process {
	p := &process{t: t}
	p.Config = Config{
		DataDir: dataDir, Memory: 64 << 20, Owner: thisNode, Log: slog.New(slog.DiscardHandler),
		WasAlone: func() (bool, error) { return !p.hasPeers, nil },
		Store: sync.OnceValue(func() *durable.Store {
			p.store = durable.New(durable.Config{
				Shards: 1, Lock: func(shard.ID) sync.Locker { return &p.lock },
				Serves: func(shard.ID, int64) bool { return true }, Clock: func() int64 { return time.Now().UnixNano() },
				Node: durable.Node{Memory: func() int64 { return 64 << 20 }, Reserve: func(int64) {}},
			})
			t.Cleanup(p.store.Stop)
			return p.store
		}),
	}
	return p
}

// start recovers the directory and opens it, as a node does.
func (p *process) start() (consensus.RecoveredJournal, *Dir) {
	found, err := Recover(p.Config, p.combined)
	require.NoError(p.t, err)
	dir, err := Open(p.Config, found)
	require.NoError(p.t, err)
	return found, dir
}

func (p *process) storeCart(dir *Dir) {
	dir.Use()
	p.store.Declare(1, time.Second, carts)
	p.store.Assume(shard.Role{Index: 1, Values: 1, Owns: true, Epoch: 1})
	require.NoError(p.t, p.store.Sync()) // so the cart has a commit of its own
	p.lock.Lock()
	err := p.store.Shard(0).Put(0, []byte(cartKey), lease.Item{Value: []byte(cartValue)})
	p.lock.Unlock()
	require.NoError(p.t, errors.Join(err, p.store.Sync()))
}

func (p *process) stop(dir *Dir, isResuming bool) {
	if p.store != nil {
		p.store.Stop()
		dir.Close(p.t.Context(), isResuming)
	}
}

func (p *process) hasCart() bool {
	if p.store == nil {
		return false
	}
	p.lock.Lock()
	defer p.lock.Unlock()
	s := p.store.Shard(0)
	if !s.Covers([]byte(cartKey)) {
		return false
	}
	it, _ := s.Look([]byte(cartKey), time.Now().UnixNano())
	return string(it.Value) == cartValue
}

// withJournal returns a data directory whose journal has one cart in its log, and the id of that journal.
func withJournal(t *testing.T) (dataDir string, own consensus.Journal) {
	p := newProcess(t, t.TempDir())
	found, dir := p.start()
	p.storeCart(dir)
	p.stop(dir, false)
	return p.DataDir, found.Journal
}

// The functions below each prepare one thing about a start.

func inCluster(p *process)     { p.hasPeers = true }
func acceptOlder(p *process)   { p.AcceptOlder = true }
func asAnotherNode(p *process) { p.Owner.Birth = "other" }
func removeJournal(p *process) { require.NoError(p.t, os.RemoveAll(p.path())) }

func ifCopied(setting string) func(*process) { return func(p *process) { p.IfCopied = setting } }

func remove(name string) func(*process) {
	return func(p *process) { require.NoError(p.t, os.Remove(filepath.Join(p.path(), name))) }
}

func copyDirectory(p *process) {
	copied := p.t.TempDir()
	require.NoError(p.t, os.CopyFS(copied, os.DirFS(p.DataDir)))
	p.DataDir = copied
}

// rewrite changes the content of some files of the journal in place.
func rewrite(pattern string, change func([]byte) []byte) func(*process) {
	return func(p *process) {
		paths, err := filepath.Glob(filepath.Join(p.path(), pattern))
		require.NoError(p.t, err)
		require.NotEmpty(p.t, paths)
		for _, path := range paths {
			content, err := os.ReadFile(path)
			require.NoError(p.t, errors.Join(err, os.WriteFile(path, change(content), 0o600)))
		}
	}
}

func empty([]byte) []byte { return nil }

func tearCart(log []byte) []byte { return bytes.ReplaceAll(log, []byte("tea"), []byte("\x00\x00\x00")) }

// writeLegacyFile writes the cart in the format of 0.15.0.
func writeLegacyFile(name string) func(*process) {
	return func(p *process) {
		saver := thisNode
		saver.Session = 7
		head, _ := json.Marshal(Head{Mark: saver, At: time.Now()})
		declaration, _ := json.Marshal(carts)
		record := append(make([]byte, 37), byte(len(cartKey)))
		record = append(record, cartKey+cartValue...)
		values := append(binary.LittleEndian.AppendUint64(nil, 1), 1)
		values = append(binary.LittleEndian.AppendUint32(values, uint32(len(record))), record...)
		require.NoError(p.t, warmfile.Write(p.DataDir, name, func(write func([]byte) error) error {
			return errors.Join(write(head), write(declaration), write(values))
		}))
	}
}

func openCombinedFile(p *process) {
	var err error
	p.combined, err = openFile(p.DataDir, warmfile.Name)
	require.NoError(p.t, err)
	p.t.Cleanup(func() { _ = p.combined.Close() })
}

func TestRecover(t *testing.T) {
	type steps = []func(*process)
	loseLog, tearLog := rewrite("*.log", empty), rewrite("*.log", tearCart)
	legacyFile := writeLegacyFile(warmfile.DurableName)

	for name, c := range map[string]struct {
		prepare steps // the directory begins with an intact journal

		state            consensus.JournalState
		hasCart, unclean bool
		// If the start fails: a part of the error, and whether it is a DecisionError.
		err        string
		isDecision bool
	}{
		"no journal":        {prepare: steps{removeJournal}, state: consensus.JournalAbsent},
		"an intact journal": {state: consensus.JournalLoaded, hasCart: true},
		"a journal whose removal was interrupted": {
			prepare: steps{remove(journal.ConfirmedName), remove(headName)}, state: consensus.JournalAbsent,
		},
		"a torn write after a power failure": {
			prepare: steps{tearLog, remove(journal.ConfirmedName)}, state: consensus.JournalLoaded, unclean: true,
		},

		"a lost log on the only node": {prepare: steps{loseLog}, err: "--accept-older-journal", isDecision: true},
		"a lost log on a member":      {prepare: steps{loseLog, inCluster}, state: consensus.JournalDamaged},
		"a lost write that the operator accepts": {
			prepare: steps{tearLog, acceptOlder}, state: consensus.JournalLoaded, unclean: true,
		},
		"a lost manifest on the only node": {prepare: steps{rewrite("MANIFEST*", empty), acceptOlder}, err: "repair that"},
		"a lost manifest on a member":      {prepare: steps{rewrite("MANIFEST*", empty), inCluster}, state: consensus.JournalDamaged},
		"a lost head":                      {prepare: steps{remove(headName), inCluster}, err: "HEAD is lost or damaged"},
		"a damaged head":                   {prepare: steps{rewrite(headName, empty), inCluster}, err: "HEAD is lost or damaged"},
		"the journal of another node":      {prepare: steps{asAnotherNode, inCluster}, err: "another data directory"},

		"a copy on the only node": {prepare: steps{copyDirectory}, err: "--copied-durable-values=load", isDecision: true},
		"a copy on a member":      {prepare: steps{copyDirectory, inCluster}, state: consensus.JournalAbsent},
		"a copy to be loaded":     {prepare: steps{copyDirectory, ifCopied("load")}, state: consensus.JournalLoaded, hasCart: true},
		"a copy to be dropped":    {prepare: steps{copyDirectory, ifCopied("drop")}, state: consensus.JournalAbsent},
		"a copy from another node to be loaded": {
			prepare: steps{copyDirectory, ifCopied("load"), asAnotherNode}, err: "move the whole directory", isDecision: true,
		},

		"values of 0.15.0":                  {prepare: steps{removeJournal, legacyFile}, state: consensus.JournalImported, hasCart: true},
		"values of 0.15.0 beside a journal": {prepare: steps{loseLog, legacyFile}, state: consensus.JournalImported, hasCart: true},
		"values of 0.15.0 of another node":  {prepare: steps{removeJournal, legacyFile, asAnotherNode}, state: consensus.JournalAbsent},
		"a copy of values of 0.15.0":        {prepare: steps{removeJournal, legacyFile, copyDirectory}, err: "is a copy", isDecision: true},
		"values of 0.10.0": {
			prepare: steps{removeJournal, writeLegacyFile(warmfile.Name), openCombinedFile}, state: consensus.JournalImported, hasCart: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dataDir, written := withJournal(t)
			p := newProcess(t, dataDir)
			for _, prepare := range c.prepare {
				prepare(p)
			}
			if c.err != "" {
				for range 2 { // a failed start changes nothing
					_, err := Recover(p.Config, p.combined)
					require.ErrorContains(t, err, c.err)
					require.Equal(t, c.isDecision, errors.As(err, new(DecisionError)))
				}
				return
			}

			found, dir := p.start()
			require.Equal(t, c.state, found.State)
			require.Equal(t, c.hasCart, p.hasCart())
			require.Equal(t, c.unclean, found.Journal.Unclean)
			keepsID := c.state == consensus.JournalLoaded || c.state == consensus.JournalDamaged
			require.Equal(t, keepsID, found.Journal.ID == written.ID)
			require.Equal(t, c.state == consensus.JournalAbsent, p.store == nil, "the store exists only if it is needed")
			if c.state == consensus.JournalDamaged {
				require.ErrorIs(t, p.store.DiskError(), durable.ErrWithheld)
				dir.DiscardDamaged()
				require.NoError(t, p.store.DiskError())
			}
			p.stop(dir, false)

			next := newProcess(t, p.DataDir)
			found, dir = next.start()
			defer next.stop(dir, false)
			require.Equal(t, c.hasCart, next.hasCart(), "after the next start")
			require.False(t, found.Journal.Unclean)
			require.NotEqual(t, consensus.JournalImported, found.State)
		})
	}
}

func TestAJournalStaysUncleanUntilItsSessionsAreResumed(t *testing.T) {
	dataDir, _ := withJournal(t)
	p := newProcess(t, dataDir)
	rewrite("*.log", tearCart)(p)
	remove(journal.ConfirmedName)(p)
	for _, c := range []struct{ unclean, stopsWhileResuming bool }{{true, true}, {true, false}, {false, false}} {
		p = newProcess(t, dataDir)
		found, dir := p.start()
		require.Equal(t, c.unclean, found.Journal.Unclean)
		p.stop(dir, c.stopsWhileResuming)
	}
}
