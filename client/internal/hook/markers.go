package hook

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/parts"
)

// Marker is a key whose value a cached query depends on, with the outcome of a read.
type Marker struct {
	Key  string
	Make bool // if it is absent, give it a random value

	Flags uint32
	Data  []byte
	Err   error // one of those below, or that of a request
}

// Why a marker has no value.
var (
	ErrAbsent   = errors.New("it is absent")
	ErrBusy     = errors.New("it is changing")
	ErrInDoubt  = errors.New("its shard is in doubt")
	ErrUnproven = errors.New("no follower has given a proof")
)

// Recorder notes the parts of the value that one call of a loader makes.
type Recorder interface {
	Client() Client
	Kind() string
	AddMarker(m *Marker)
	// Count returns the number of parts so far.
	Count() int
	// Uncache keeps the value out of the cache.
	Uncache()
	// SetDatabase names the database that the loader reads.
	SetDatabase(Database)
}

// Database is the source of cached queries.
type Database interface {
	// Owns reports whether the values that were loaded under an announcement are what this database's pool would read.
	Owns(ctx context.Context, announcement parts.Digest) bool
}

// Databases are the newest ones of a client. A cache knows which of them it reads only after its first load.
type Databases struct {
	mu  sync.Mutex // for Add
	all atomic.Pointer[[]Database]
}

// Add drops the oldest database if there are many, so a program may create any number.
func (d *Databases) Add(db Database) {
	const kept = 16
	d.mu.Lock()
	defer d.mu.Unlock()
	all := []Database{db}
	if old := d.all.Load(); old != nil {
		all = append(all, (*old)[:min(len(*old), kept-1)]...)
	}
	d.all.Store(&all)
}

// Owns reports whether each of the databases does.
func (d *Databases) Owns(ctx context.Context, announcement parts.Digest) bool {
	all := d.all.Load()
	return all == nil || !slices.ContainsFunc(*all, func(db Database) bool { return !db.Owns(ctx, announcement) })
}

// RecorderKey is the key of the Recorder in the context of a loader. The value is nil with cache.IgnoreParts.
type RecorderKey struct{}

// RecorderOf returns nil unless a typed cache records the parts.
func RecorderOf(ctx context.Context) Recorder {
	r, _ := ctx.Value(RecorderKey{}).(Recorder)
	return r
}

// markedLoaders has the addresses of their code, which all closures of one function literal share. So it stays small.
var markedLoaders sync.Map

// MarkLoader notes that a loader gives all its values markers. cache.New takes a plain function, which has no other place for that.
func MarkLoader(load any) { markedLoaders.LoadOrStore(reflect.ValueOf(load).Pointer(), nil) }

// IsMarked reports whether MarkLoader has got a loader with the same code.
func IsMarked(load any) bool {
	_, ok := markedLoaders.Load(reflect.ValueOf(load).Pointer())
	return ok
}
