package access

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Attempt is one try to log in.
type Attempt struct {
	From         string // the client's address, host:port
	Name, Secret string
}

// failureDelay is the least time of a failed login. It also covers a slow hash, whose time would show that a user exists.
const failureDelay = 250 * time.Millisecond

// Recognize returns the user if that takes only microseconds. Otherwise it returns nil, and LogIn must decide.
func (d *Directory) Recognize(a Attempt) *Identity {
	id, _ := d.check(d.Table(), a)
	return id
}

// LogIn returns the user. If there is none with this secret, it records that, and returns nil after a delay.
func (d *Directory) LogIn(ctx context.Context, a Attempt) *Identity {
	delay := time.After(failureDelay)
	t := d.Table()
	if id := d.verify(ctx, t, a); id != nil {
		return id
	}
	select {
	case <-delay:
	case <-ctx.Done():
	}
	if newer := d.Table(); newer != t { // the user may just have been added through another node
		if id := d.verify(ctx, newer, a); id != nil {
			return id
		}
	}
	name, reason := a.Name, "wrong password"
	switch _, listed := t.Users[name]; {
	case d.guesses.exceeded(a):
		reason = "too many wrong passwords from this address"
	case !listed && len(t.hashes(name))+len(t.passwords(name)) == 0:
		name, reason = "", "no such user" // the name may be a secret in the wrong field
	case ctx.Err() != nil:
		reason = "the connection ended before the result"
	}
	if t.lags {
		reason += "; the node may not know the current users yet"
	}
	d.Audit.Refusal("login failed", name, a.From, "reason", reason)
	return nil
}

// verify is check with the slow hashes that it needs.
func (d *Directory) verify(ctx context.Context, t *Table, a Attempt) *Identity {
	id, unchecked := d.check(t, a)
	for _, h := range unchecked {
		done, ok := d.hashing.Await(ctx, Source(a.From))
		if !ok {
			return nil
		}
		right, known := d.checked.get(h, a.Secret) // the connections of a client arrive together
		if !known {
			right = h.matches(a.Secret)
			d.checked.put(h, a.Secret, right)
		}
		done()
		if right {
			return t.identity(a.Name, h)
		}
	}
	return id
}

// check returns the user, or the slow hashes that the secret may still match.
func (d *Directory) check(t *Table, a Attempt) (id *Identity, unchecked []Hash) {
	var chosen []Hash
	for _, h := range t.hashes(a.Name) {
		if !h.generated() {
			chosen = append(chosen, h)
		} else if h.matches(a.Secret) {
			return t.identity(a.Name, h), nil // it cannot be guessed, so guesses of others never lock it out
		}
	}
	passwords := t.passwords(a.Name)
	if len(chosen)+len(passwords) == 0 || d.guesses.exceeded(a) {
		return nil, nil
	}
	if slices.Contains(passwords, digestOf(a.Secret)) {
		return ofFile(a.Name), nil
	}
	for _, h := range chosen {
		if right, known := d.checked.get(h, a.Secret); right {
			return t.identity(a.Name, h), nil
		} else if !known {
			unchecked = append(unchecked, h)
		}
	}
	d.guesses.add(a)
	return nil, unchecked
}

// hashes returns those that a name may log in with. A user of the cluster hides the one of a file, which has all rights,
// and a node's own file hides those of others.
func (t *Table) hashes(name string) []Hash {
	if u, listed := t.Users[name]; listed || t.file != nil {
		return u.Secrets
	}
	return t.published(name)
}

// passwords is hashes for the node's own file.
func (t *Table) passwords(name string) (digests []digest) {
	_, listed := t.Users[name]
	for _, l := range t.file {
		if l.name == name && !listed {
			digests = append(digests, digestOf(l.password))
		}
	}
	return digests
}

func (t *Table) identity(name string, secret Hash) *Identity {
	id := t.Named(name)
	if id == nil {
		return ofFile(name)
	}
	id.secret = secret
	return id
}

// checkedSecrets has the results of slow hashes, so that only the first connection with a secret waits for one.
type checkedSecrets struct {
	mu    sync.Mutex
	right map[Hash]digest
	wrong map[digest]bool // more than the last one, because a repeated secret is not limited as a guess
}

func (c *checkedSecrets) get(h Hash, secret string) (right, known bool) {
	d := digestOf(h.Salt, secret)
	c.mu.Lock()
	defer c.mu.Unlock()
	if want, ok := c.right[h]; ok {
		return d == want, true
	}
	return false, c.wrong[d]
}

func (c *checkedSecrets) put(h Hash, secret string, right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if right {
		putBounded(&c.right, h, digestOf(h.Salt, secret))
	} else {
		putBounded(&c.wrong, digestOf(h.Salt, secret), true)
	}
}

// maxRemembered limits the maps that clients can fill.
const maxRemembered = 4096

// putBounded sets an entry. If the map is full, a new one replaces any other.
func putBounded[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	delete(*m, key)
	for other := range *m {
		if len(*m) < maxRemembered {
			break
		}
		delete(*m, other)
	}
	(*m)[key] = value
}
