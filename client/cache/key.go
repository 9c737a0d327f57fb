package cache

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/protocol"
)

// maxKind is the longest escaped name of a kind, in bytes.
const maxKind = 64

// keys makes the keys of a kind. Package keyformat defines their spelling.
//
// INVARIANT: two different ids never have the same key, also if they belong to different kinds or tenants. Otherwise one
// customer could read the data of another.
type keys[K comparable] struct {
	kind   string
	tenant string
	prefix string
	part   part // of ids that are neither strings nor integers; nil for these
}

func newKeys[K comparable](kind string) (keys[K], error) {
	k := keys[K]{kind: keyformat.Kind(kind)}
	if kind == "" || len(k.kind) > maxKind {
		return k, fmt.Errorf("%w: the kind %q must have 1 to %d bytes", client.ErrInvalid, kind, maxKind)
	}
	k.prefix = keyformat.Prefix(k.kind, "")
	t := reflect.TypeFor[K]()
	if t.Kind() == reflect.String || isInteger(t) && !t.Implements(textMarshaler) {
		return k, nil
	}
	var err error
	if k.part, err = idPart(t); err != nil {
		return k, fmt.Errorf("%w: cannot make keys from the id type of kind %s: %w", client.ErrInvalid, kind, err)
	}
	return k, nil
}

// of returns the keys of a tenant.
func (k keys[K]) of(tenant string) (keys[K], error) {
	if tenant == "" {
		return k, fmt.Errorf("%w: the tenant name for kind %s is empty", client.ErrInvalid, k.kind)
	}
	k.tenant = tenant
	k.prefix = keyformat.Prefix(k.kind, tenant)
	return k, nil
}

// key returns the key of an id. For a string or an integer, the key is all that it allocates.
func (k *keys[K]) key(id K) (string, error) {
	var room [protocol.MaxKey]byte
	b, err := k.appendID(append(room[:0], k.prefix...), id)
	return keyformat.Key(k.kind, b), err
}

// appendID appends an escaped id. After an error it returns nil.
func (k *keys[K]) appendID(b []byte, id K) ([]byte, error) {
	switch t := reflect.TypeFor[K](); {
	case k.part != nil:
		text, err := k.part(nil, reflect.ValueOf(id))
		if err != nil {
			return nil, fmt.Errorf("%w: cannot make a key of kind %s: %w", client.ErrInvalid, k.kind, err)
		}
		b = append(b, text...)
	case t.Kind() == reflect.String:
		b = keyformat.Escape(b, reflect.ValueOf(id).String(), "")
	case reflect.ValueOf(id).CanInt():
		b = strconv.AppendInt(b, reflect.ValueOf(id).Int(), 10)
	default:
		b = strconv.AppendUint(b, reflect.ValueOf(id).Uint(), 10)
	}
	return b, nil
}

// tagNames returns the names of tags in the cache. Two tags may share a name, as that only invalidates too much.
func tagNames(tags []string, tenant string) []string {
	names := make([]string, len(tags))
	for i, tag := range tags {
		if tag == "" {
			continue // the client rejects it
		}
		names[i] = keyformat.Tag(tag, tenant)
	}
	return names
}
