// Package keyformat defines how the keys and tags of the typed cache (client/cache) are spelled. The cache writes them with this package,
// and leasectl reads them with it.
//
//	KIND:ID           a key
//	KIND@TENANT:ID    a key of a tenant
//	KIND:%hHASH       a key that would be longer than MaxKey; HASH is the SHA-256 of the long key, in hexadecimal
//	KEY%rFORMAT       a side key, for the value of a second release; see reserved.MainKey
//	TAG               a tag
//	TAG@TENANT        a tag of a tenant
//	HASH              a tag that would be longer than MaxTag: the first 16 bytes of its SHA-256, in hexadecimal
//
// The id of a struct or an array consists of its fields, separated by commas. In all text, a space, a control character and % are
// written as %XX. So are : and @ in the kind and the tenant of a key, and a comma in a field of an id. The client puts its namespace
// before each key and tag.
//
// This is a stored format. Programs of different releases share a cache, and a writer that spells a key differently from a reader does
// not invalidate the reader's value.
package keyformat

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/url"
	"strings"

	"github.com/leasecache/leasecache/internal/reserved"
)

// The longest key and tag, in bytes. Both leave 32 bytes of the protocol's limit for the client's namespace.
const (
	MaxKey = 218
	MaxTag = 32
)

// FieldSeparator stands between the fields of an id.
const FieldSeparator = ","

// Nil is the field of an id that is a nil pointer. Escaped text never contains it.
const Nil = "%n"

// KindSeparators end the kind and the tenant in a key.
const KindSeparators = reserved.KindSeparators

// hashMark begins a hashed id. Escaped text never begins with it, because there two hexadecimal digits follow each %.
const hashMark = "%h"

// Kind returns the name of a kind as it is spelled in keys.
func Kind(name string) string { return string(Escape(nil, name, KindSeparators)) }

// Prefix returns the part of a key before the id. kind is a result of Kind. tenant is the plain name, or empty if there is no tenant.
func Prefix(kind, tenant string) string {
	var room [64]byte
	return string(AppendPrefix(room[:0], kind, tenant))
}

// AppendPrefix appends the result of Prefix to dst.
func AppendPrefix(dst []byte, kind, tenant string) []byte {
	dst = append(dst, kind...)
	if tenant != "" {
		dst = Escape(append(dst, '@'), tenant, KindSeparators)
	}
	return append(dst, ':')
}

// Key returns the key for a prefix followed by an escaped id: those bytes, or their hash if they are too long. kind is a result of Kind.
// Unless it hashes, it allocates only the result.
func Key(kind string, prefixAndID []byte) string { return string(Shortened(kind, prefixAndID)) }

// Shortened returns prefixAndID as the key. If that is too long, it returns a key with a hash, as Key does.
func Shortened(kind string, prefixAndID []byte) []byte {
	if len(prefixAndID) > MaxKey {
		sum := sha256.Sum256(prefixAndID)
		return hex.AppendEncode([]byte(HashedPrefix(kind)), sum[:])
	}
	return prefixAndID
}

// HashedPrefix begins the long keys of a kind, for all tenants.
func HashedPrefix(kind string) string { return kind + ":" + hashMark }

// Split returns the escaped kind, the plain tenant and the escaped id of a key. A long key shows no tenant; see IsHashed.
func Split(key string) (kind, tenant, id string, ok bool) {
	prefix, id, ok := strings.Cut(key, ":")
	kind, tenant, _ = strings.Cut(prefix, "@")
	tenant, err := url.PathUnescape(tenant)
	return kind, tenant, id, ok && err == nil && len(key) <= MaxKey
}

// IsHashed reports whether Key has replaced an id by a hash.
func IsHashed(id string) bool { return strings.HasPrefix(id, hashMark) }

// Tag returns the name of a tag in the cache. tenant is empty if there is no tenant. Two tags may get the same name, which only
// invalidates too much.
func Tag(tag, tenant string) string {
	name := Escape(nil, tag, "")
	if tenant != "" {
		name = Escape(append(name, '@'), tenant, "")
	}
	if len(name) > MaxTag {
		sum := sha256.Sum256(name)
		name = hex.AppendEncode(nil, sum[:MaxTag/2])
	}
	return string(name)
}

// Escape appends text to dst. It writes spaces, control characters, % and the bytes in separators as %XX.
func Escape(dst []byte, text, separators string) []byte {
	for i := range len(text) {
		b := text[i]
		if b <= ' ' || b == 0x7F || b == '%' || strings.IndexByte(separators, b) >= 0 {
			dst = append(dst, '%', "0123456789ABCDEF"[b>>4], "0123456789ABCDEF"[b&15])
		} else {
			dst = append(dst, b)
		}
	}
	return dst
}

// Unescape returns the text of an escaped part of a key. It fails for a malformed %XX, for Nil, and for an id that Key has replaced by a hash.
func Unescape(part string) (string, error) {
	if IsHashed(part) {
		return "", errors.New("the id was too long, so the key contains only its hash")
	}
	if strings.HasPrefix(part, Nil) {
		return "", errors.New("a field of the id is nil")
	}
	return url.PathUnescape(part)
}
