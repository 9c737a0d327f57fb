package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Change changes a value atomically, and returns the result. If there is no value, change gets the zero value. If change returns an
// error, nothing is stored, and Change returns that error.
//
// If another caller changes the value meanwhile, change runs again with the new one. So it must have no other effects.
// The calls of one client for one id take turns.
//
// Change drops the members of the stored JSON that the type lacks, such as those of a newer release, and warns once. To keep them,
// give each struct the field Rest jsontext.Value `json:",embed"`.
func (s *Store[K, V]) Change(ctx context.Context, id K, change func(value *V) error) (none V, _ error) {
	key, err := s.space.keyToWrite(ctx, id)
	if err != nil {
		return none, err
	}
	return s.atomically(ctx, key, func(old *item, value *V) (bool, error) {
		var dropped string
		if old != nil {
			dropped = typed.DroppedMember(&s.format, old.data, old.flags, value)
		}
		if err := change(value); err != nil {
			return false, ownError{err}
		}
		if dropped != "" { // even a strict client must get through a deploy
			_ = s.space.hooks.Warnings.Warn(warning.DroppedMember, s.space.name, fmt.Errorf("its name is %q", dropped))
		}
		it, err := s.encode(*value)
		if err != nil {
			return false, err
		}
		if old == nil {
			version, err := s.space.add(ctx, key, it)
			return version != 0, err
		}
		it.version = old.version
		it.flags |= old.flags &^ reserved.FlagCompressed // other clients keep the type of a value there
		version, err := s.space.swap(ctx, key, it)
		return version != 0, err
	})
}

// ownError is an error of the program's function, which may come from another store.
type ownError struct{ error }

// Take removes a value and returns it, or returns ErrNotFound. At most one caller gets it. After ErrOutcomeUnknown, the value may
// be gone although nobody has got it.
func (s *Store[K, V]) Take(ctx context.Context, id K) (none V, _ error) {
	key, err := s.space.key(id)
	if err != nil {
		return none, err
	}
	return s.atomically(ctx, key, func(old *item, _ *V) (bool, error) {
		if old == nil {
			return false, ErrNotFound
		}
		return s.space.remove(ctx, key, old.version)
	})
}

// conditionalWrite changes a key if that still has the item old, which is nil for none. value is the decoded item.
type conditionalWrite[V any] func(old *item, value *V) (done bool, _ error)

// maxTurn lets the next caller begin beside one that is slow, or that waits for it.
const maxTurn = time.Second

var errConflicts = errors.New("leasecache: other callers keep changing the value; nothing was stored")

// atomically reads a value and calls write, until no other caller comes between the two.
func (s *Store[K, V]) atomically(ctx context.Context, key string, write conditionalWrite[V]) (none V, _ error) {
	turn, err := s.space.hooks.Changers.Await(ctx, []string{key}, maxTurn)
	if err != nil {
		return none, err
	}
	defer turn.End()
	rivalry := contest{remote: &s.space.remote, key: key}
	rivalry.enter(ctx)
	defer rivalry.leave()
	tries := attempts[K, V]{store: s, key: key, write: write}
	_, hasDeadline := ctx.Deadline()
	for began := time.Now(); ; {
		switch value, done, err := tries.next(ctx); {
		case err != nil:
			return none, err
		case done:
			rivalry.noteWin()
			return value, nil
		case !hasDeadline && time.Since(began) >= s.space.plain.RetryFor:
			return none, cmp.Or(tries.refusal, errConflicts)
		case !rivalry.waitAfterLoss(ctx):
			return none, fmt.Errorf("%w; then: %w", cmp.Or(tries.refusal, errConflicts), ctx.Err())
		}
	}
}

// attempts is one call of atomically.
type attempts[K comparable, V any] struct {
	store *Store[K, V]
	key   string
	write conditionalWrite[V]

	// refusal is set once a node may have removed the value. The call then must not start from the zero value:
	//
	//	1: the owner's session is suspended. 2: it refuses the change, and removes the cart. 3: the next attempt stores an empty one.
	refusal error
}

func (a *attempts[K, V]) next(ctx context.Context) (value V, done bool, _ error) {
	var old *item
	found, err := a.store.space.read(ctx, a.key, flagsRead)
	switch {
	case err == nil:
		old = &found
		value, err = a.store.decode(found)
	case errors.Is(err, ErrNotFound):
		err = a.refusal
	}
	if err != nil {
		return value, false, err
	}
	done, err = a.write(old, &value)
	switch own, isOwn := err.(ownError); {
	case isOwn:
		return value, false, own.error
	case errors.Is(err, plain.ErrRemoved):
		a.refusal = err
	case !errors.Is(err, ErrExists):
		return value, done, err
	}
	return value, false, nil
}
