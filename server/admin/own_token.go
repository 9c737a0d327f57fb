package admin

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

// ownTokenName is that of its file, and of its user.
const ownTokenName = "admin-token"

// ownToken lets whoever can read a node's files administer it, so that no operator is locked out. It counts only on the node's
// machine, so a copy of the data directory is no key. A nil ownToken accepts nothing.
type ownToken struct {
	secret string

	mu     sync.Mutex
	path   string // empty until it is written
	isTemp bool
}

// openOwnToken reads the token of a data directory, or gives it one. dir may be empty.
func openOwnToken(dir string) *ownToken {
	t := &ownToken{secret: rand.Text()}
	if dir == "" {
		return t
	}
	path, err := filepath.Abs(filepath.Join(dir, ownTokenName))
	if err != nil {
		return t
	}
	text, _ := os.ReadFile(path) // a file that cannot be read is replaced
	secret, isToken := strings.CutPrefix(strings.TrimSpace(string(text)), ownTokenName+":")
	switch {
	case isToken && len(secret) >= len(t.secret):
		t.secret = secret
		t.path = path
	case atomicfile.Write(path, t.line(), atomicfile.Options{Durability: atomicfile.SyncNothing}) == nil:
		t.path = path
	}
	return t
}

func (t *ownToken) line() []byte { return []byte(ownTokenName + ":" + t.secret + "\n") }

// file returns the path of the token. Without a data directory, the first call writes a temporary file.
func (t *ownToken) file() (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, err := os.Stat(t.path); err == nil {
		return t.path, nil
	}
	f, err := os.CreateTemp("", "leasecache-"+ownTokenName+"-")
	if err != nil {
		return "", err
	}
	_, err = f.Write(t.line())
	if err := errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	t.path = f.Name()
	t.isTemp = true
	return t.path, nil
}

// advice tells the sender of a request how to log in with the token. It is empty for other machines.
func (t *ownToken) advice(r *http.Request) string {
	if t == nil || !isLocal(r) {
		return ""
	}
	path, err := t.file()
	if err != nil {
		return fmt.Sprintf("; this node cannot write its own token: %v", err)
	}
	return "; `leasectl user add` adds a user, as a follower needs one; on this machine, pass --token-file " + path
}

// fileFor returns the path of the token if the sender of a request could use it.
func (t *ownToken) fileFor(r *http.Request) string {
	if t == nil || !isLocal(r) {
		return ""
	}
	path, _ := t.file() // advice reports the error
	return path
}

func (t *ownToken) accepts(r *http.Request, name, secret string) bool {
	return t != nil && name == ownTokenName && subtle.ConstantTimeCompare([]byte(secret), []byte(t.secret)) == 1 && isLocal(r)
}

// close removes a temporary file.
func (t *ownToken) close() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isTemp {
		_ = os.Remove(t.path) // the token ends with the process anyway
	}
}

// isLocal reports whether a request comes from this machine.
func isLocal(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	to, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return from.Addr().IsLoopback() || to != nil && to.AddrPort().Addr().Unmap() == from.Addr().Unmap()
}
