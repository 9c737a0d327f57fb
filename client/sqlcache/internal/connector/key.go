package connector

import (
	"crypto/sha256"
	"database/sql/driver"
	"encoding"
	"encoding/base64"
	"fmt"
	"hash"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// driverVersions has the format of the values, and the versions of the drivers in this program, because each may return other types.
var driverVersions = sync.OnceValue(func() string {
	text := "format 1"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "github.com/lib/pq" || strings.HasPrefix(m.Path, "github.com/jackc/pgx") {
				text += " " + m.Version
			}
		}
	}
	return text
})

// keyStart is the state of a key's hash before the arguments, which most of the hashed bytes precede.
type keyStart struct {
	keyScope
	state []byte
}

// keyHasher is the memory for making a key.
type keyHasher struct {
	hash.Hash
	writer
	sum [sha256.Size]byte
}

var keyHashers = sync.Pool{New: func() any { return &keyHasher{Hash: sha256.New()} }}

// keyOf returns the cache key of a statement with its arguments. It fails if the key cannot represent an
// argument exactly. No marker has such a key, because the name of a kind contains no dot.
func keyOf(s *statement, scope keyScope, args []driver.NamedValue) (string, error) {
	h := keyHashers.Get().(*keyHasher)
	defer keyHashers.Put(h)
	h.start(s, scope)
	h.writer = writer{bytes: h.bytes[:0]}
	for i, arg := range args {
		if arg.Name != "" {
			return "", fmt.Errorf("argument %d is a sql.NamedArg", i+1)
		}
		if err := h.checkedArgument(arg.Value); err != nil {
			return "", fmt.Errorf("argument %d, of type %T, %w", i+1, arg.Value, err)
		}
	}
	h.Write(h.bytes)
	h.bytes = append(append(append(h.bytes[:0], sqldeps.Prefix...), s.kind.Name...), ':')
	h.bytes = base64.RawURLEncoding.AppendEncode(h.bytes, h.Sum(h.sum[:0]))
	return string(h.bytes), nil
}

func (h *keyHasher) start(s *statement, scope keyScope) {
	if last := s.keyStart.Load(); last != nil && last.keyScope == scope && h.Hash.(encoding.BinaryUnmarshaler).UnmarshalBinary(last.state) == nil {
		return
	}
	h.bytes = append(h.bytes[:0], s.digest[:]...)
	h.text(driverVersions())
	h.text(scope.frontEnd)
	h.text(scope.state + scope.settings)
	h.Reset()
	h.Write(h.bytes)
	if state, err := h.Hash.(encoding.BinaryMarshaler).MarshalBinary(); err == nil {
		s.keyStart.Store(&keyStart{scope, state})
	}
}
