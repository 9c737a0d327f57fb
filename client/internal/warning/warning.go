// Package warning reports what keeps a program's values out of the cache, or changes them, or may leave them wrong, although its
// calls succeed.
package warning

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"strings"
	"sync"
)

// Cause is one thing that can go wrong.
type Cause struct {
	Name    string // in client.Stats.Warnings, and in metrics
	Message string
	Cure    string // for a detail that is no *Cured
}

// CureOf returns what to do about one case.
func (c *Cause) CureOf(detail error) string {
	if cured, ok := errors.AsType[*Cured](detail); ok {
		return cured.Cure
	}
	return c.Cure
}

// The causes. Package pagecache has its own.
var (
	LostData = &Cause{"lost data", "a value would change in the cache, so it is not cached",
		"give the field a type and a tag that the codec keeps, or name it in cache.AllowLoss"}
	ChangedType = &Cause{"changed type", "a value in an interface comes back from the cache with another type",
		"give the field a concrete type, or name it in cache.AllowLoss"}
	ChangedForm = &Cause{"changed form", "a value would come back from the cache in another form, so it is not cached",
		"change the field in the loader, or name it in cache.AllowLoss"}
	Unencodable = &Cause{"unencodable", "the codec cannot store a value, so it is not cached",
		"do what the error says, or change the value in the loader; in place of JSON, cache.Gob may store it"}
	BadTags = &Cause{"bad tags", "a value has more than eight tags or an empty one, so it is not cached",
		"give such values one wider tag, and name that in the writes too"}
	TooLarge = &Cause{"too large", "a value is too large for the server, so it is not cached",
		"use cache.Compress, split the value, or raise --max-item-size"}
	BatchNoRows = &Cause{"batch no rows", "a batch loader returned the error of a missing row, so its ids are read one by one and not cached",
		"leave missing rows out of the map, and return no error"}
	UnaskedID = &Cause{"unasked id", "a batch loader returned an id that it was not asked for, so its missing rows are not cached",
		"return only the rows that were asked for; if the database spells their ids differently, pass cache.Normalize"}
	SharedKind = &Cause{"shared kind", "two caches of different types have the same name",
		"give each kind of value its own name"}
	OtherType = &Cause{"other type", "a cached value has another type, statement or tagging, so this program keeps its own value under a side key",
		"none during a deploy that changes these; otherwise give each kind of value its own name, which saves a load after each write"}
	BadParts = &Cause{"bad parts", "a value is made from too many cached values, or from those of another namespace or cluster, so it is not cached",
		"query those rows in the loader, or pass cache.IgnoreParts; then their writers must name this value too"}
	NoTenant = &Cause{"no tenant", "a write lacks the tenant of its values",
		"write through Cache.Tenant, and name further values with Cache.Also"}
	IDSpelling = &Cause{"id spelling", "an id has other spellings, whose writes would not reach its value, so that is not cached",
		"pass cache.Normalize to cache.New: with strings.ToLower if the database ignores case, and otherwise with a function that returns its argument"}
	DroppedMember = &Cause{"dropped member", "Change drops a member of a stored value, because the type has no field for it",
		"unless you have removed that field on purpose, give each struct the field Rest jsontext.Value `json:\",embed\"`"}
	NullableID = &Cause{"nullable id", "no rule of a follower can name the key of an id with a nullable type, so its value is not cached",
		"use the plain string, number or time as the id, such as the field String of a pgtype.Text; " +
			"in an id with several fields, use a pointer for a field that may be NULL"}
	LostField = &Cause{"lost field", "the key of an id lacks one of its fields, so its value is not cached",
		"give the id's type its own MarshalText, which can keep today's keys, or name the embedded field, which gives new keys"}
	NoRule = &Cause{"no rule", "no rule of a follower covers a key, so it is not cached",
		"compare the key with the mapping, and run `leasectl follow install`"}
	TimeArgument = &Cause{"time argument", "a loader of sqlcache passes a time that may come from the clock, so its value is not cached",
		"load the expiry and compare it outside the cache, or put the rounded time into the id as a time.Time; " +
			"write a constant time into the statement"}
	SeldomHits = &Cause{"seldom hits", "a cached query seldom hits, so it runs directly until caching pays again",
		"none is needed; `leasectl follow explain` shows whether it could depend on fewer rows"}
	NewTexts = &Cause{"new texts", "the statements of a loader of sqlcache seldom have the same text",
		"pass values as arguments, and lists as one array with = ANY ($1)"}
	StaleParts = &Cause{"stale parts", "cache.StaleFor has no effect when the rows or cached values change from which a value was made",
		"remove the option; for a value that may be old, use a plain loader with cache.IgnoreParts and a short cache.TTL"}
	LateWrite = &Cause{"late write", "the follower has not confirmed a write in time, so this connector reads the database, and others may show the write later",
		"check the follower and the cache with `leasectl doctor`, or raise sqlcache.Options.WriteWait"}
	Wrapper = &Cause{"wrapper", "the connector does not know what a layer between it and the driver does, so it caches nothing",
		"put that layer around the connector; if it changes no statement, session or result, set sqlcache.Options.TransparentWrappers"}
	OwnQuestion = &Cause{"own question", "the database rejects a question that cached queries need, so they are not cached",
		"grant the role the function or catalog that the error names"}
	FallingTokens = &Cause{"falling tokens", "the tokens of a lock can fall when the node restarts",
		"if the database compares these tokens, give the node a --data-dir"}
	Durable = &Cause{"durable", "the keys of a cache are durable, so it caches nothing",
		"give the cache a name outside of the prefixes that `leasectl durable` lists"}
	Failover = &Cause{Name: "failover",
		Message: "the database has failed over or crashed; it may have lost commits, so cached rows are loaded again"}
	RefusedSign = &Cause{Name: "refused sign",
		Message: "a node refuses the sign of this database's history, so reads bypass the cache"}
	Statement = &Cause{Name: "statement",
		Message: "a query does something whose changes cannot be followed, so its result is not cached"}
	NoFollower = &Cause{Name: "no follower", Message: "no follower covers the queries of sqlcache, so they are not cached"}
	NoFence    = &Cause{"no fence", "nothing is cached, because the database does not confirm the fence",
		"check the database, and run `leasectl fence install`"}
)

// ErrStrict is client.ErrStrict.
var ErrStrict = errors.New("leasecache: strict")

// maxKinds limits the memory for a program that makes the names of its kinds from data.
const maxKinds = 1000

// Log has the warnings of one client.
type Log struct {
	Own    *slog.Logger // nil if the program has set none
	Strict bool

	mu     sync.Mutex
	counts map[string]uint64
	logged map[loggedCause]bool
	types  map[kindVersion]declared
}

type loggedCause struct {
	cause *Cause
	kind  string
}

type declared struct {
	t           reflect.Type
	fingerprint uint32
}

type kindVersion struct {
	kind    string
	version uint16
}

// Logger returns the logger for what a program must learn even if it has set none.
func (l *Log) Logger() *slog.Logger { return cmp.Or(l.Own, slog.Default()) }

// Warn counts a warning, and logs the first of each kind and cause. It returns an error only for a strict client. detail must not have an id
// or a key, because those may be secrets.
func (l *Log) Warn(cause *Cause, kind string, detail error) error {
	l.mu.Lock()
	first := !l.logged[loggedCause{cause, kind}] && len(l.logged) < maxKinds
	if first {
		set(&l.logged, loggedCause{cause, kind}, true)
	}
	l.mu.Unlock()
	if first {
		l.Logger().Warn("leasecache: "+cause.Message, "cause", cause.Name, "kind", kind, "error", detail, "cure", cause.CureOf(detail))
	}
	return l.Count(cause, kind, detail)
}

// Count is Warn for a cause that has its own messages in the log.
func (l *Log) Count(cause *Cause, kind string, detail error) error {
	l.mu.Lock()
	set(&l.counts, cause.Name, l.counts[cause.Name]+1)
	l.mu.Unlock()
	if !l.Strict {
		return nil
	}
	return fmt.Errorf("%w: kind %q: %s: %w; %s", ErrStrict, kind, cause.Message, detail, cause.CureOf(detail))
}

// Counts returns the number of warnings by the name of their cause.
func (l *Log) Counts() map[string]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.counts)
}

// Declare notes the type of a kind's values, and warns if the client has a cache of that kind with another. It reports whether
// that one has the same fingerprint.
func (l *Log) Declare(kind string, version uint16, t reflect.Type, fingerprint uint32) (isTwin bool, _ error) {
	l.mu.Lock()
	first, isKnown := l.types[kindVersion{kind, version}]
	if !isKnown && len(l.types) < maxKinds {
		set(&l.types, kindVersion{kind, version}, declared{t, fingerprint})
	}
	l.mu.Unlock()
	if !isKnown || first.t == t {
		return false, nil
	}
	return first.fingerprint == fingerprint, l.Warn(SharedKind, kind, fmt.Errorf("%v and %v", first.t, t))
}

func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}

// Cured is an error that knows its exact cure.
type Cured struct {
	Err  error
	Cure string
}

func (e *Cured) Error() string { return e.Err.Error() }
func (e *Cured) Unwrap() error { return e.Err }

// WithoutID returns what a log may show of a key: its beginning, up to the first colon.
func WithoutID(key string) string { return key[:strings.IndexByte(key, ':')+1] + "*" }
