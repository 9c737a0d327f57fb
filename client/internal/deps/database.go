package deps

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Database is the source of cached queries.
type Database interface {
	// Owns reports whether the values that were loaded under an announcement are what this database's pool would read.
	Owns(ctx context.Context, announcement parts.Digest) bool
	// Session stands for the role and settings of the pool's connections. It is empty until the pool has been asked.
	Session() string
}

// databases are the newest databases of a client. A cache knows which of them it reads only after its first load.
type databases struct {
	mu  sync.Mutex // for AddDatabase
	all atomic.Pointer[[]Database]
}

// AddDatabase drops the oldest database if there are many, so a program may create any number.
func (c *Checker) AddDatabase(db Database) {
	const kept = 16
	d := &c.databases
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.list()
	d.all.Store(new(append([]Database{db}, old[:min(len(old), kept-1)]...)))
}

func (d *databases) list() []Database {
	if all := d.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Owns reports whether all databases own the values.
func (d *databases) Owns(ctx context.Context, announcement parts.Digest) bool {
	return !slices.ContainsFunc(d.list(), func(db Database) bool { return !db.Owns(ctx, announcement) })
}

// SetDatabase names the database that the loader reads.
func (s *Source) SetDatabase(db Database) {
	s.database.Store(db)
	s.hasQueries.Store(true)
}

// owns reports whether the cached queries in a value, if it has any, have read the database that the loader would read.
func (s *Source) owns(ctx context.Context, list []byte) bool {
	announcement, has := parts.Find(list, reserved.AnnouncementKey)
	return !has || s.OwnsUnder(ctx, announcement)
}

// OwnsUnder reports whether the values that were loaded under an announcement are what the loader would read.
func (s *Source) OwnsUnder(ctx context.Context, announcement parts.Digest) bool {
	if db, known := s.database.Load().(Database); known {
		return db.Owns(ctx, announcement)
	}
	return s.checker.databases.Owns(ctx, announcement)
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
