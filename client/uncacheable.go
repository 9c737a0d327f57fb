package client

import (
	"errors"
	"strings"
	"sync"
	"time"
)

// uncacheableKeys are the keys whose last load in this client gave a value that cannot be cached. Their readers do not wait for
// the load of another client: it would leave nothing in the cache either, so the clients would load one after the other.
type uncacheableKeys struct {
	mu    sync.Mutex
	until map[string]time.Time
}

const (
	maxUncacheableKeys = 4096
	uncacheableFor     = 10 * time.Minute
)

func (u *uncacheableKeys) add(key string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.until == nil || len(u.until) == maxUncacheableKeys {
		u.until = make(map[string]time.Time)
	}
	u.until[key] = time.Now().Add(uncacheableFor)
}

func (u *uncacheableKeys) remove(key []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.until, string(key))
}

func (u *uncacheableKeys) has(key string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Now().Before(u.until[key])
}

func isTooLarge(err error) bool {
	se, ok := errors.AsType[*ServerError](err)
	return ok && strings.HasPrefix(se.Message, "object too large")
}
