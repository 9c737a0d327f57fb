package typed

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/protocol"
)

// maxKind is the longest escaped name of a kind, in bytes.
const maxKind = 64

// Keys makes the keys of a kind. Package keyformat defines their spelling.
//
// INVARIANT: two different ids never have the same key, also if they belong to different kinds or tenants. Otherwise one
// customer could read the data of another. Loss is the one exception.
type Keys[K comparable] struct {
	Kind   string // escaped
	Tenant string
	idFields

	prefix string
	part   part // of ids that are neither strings nor integers; nil for these
}

// NewKeys returns the keys of a kind without a tenant.
func NewKeys[K comparable](kind string) (Keys[K], error) {
	k := Keys[K]{Kind: keyformat.Kind(kind)}
	if kind == "" || len(k.Kind) > maxKind {
		return k, fmt.Errorf("%w: the kind %q must have 1 to %d bytes", conn.ErrInvalid, kind, maxKind)
	}
	k.prefix = keyformat.Prefix(k.Kind, "")
	t := reflect.TypeFor[K]()
	if t.Kind() == reflect.String || isInteger(t) && !t.Implements(textMarshaler) {
		k.isText = []bool{t.Kind() == reflect.String}
		return k, nil
	}
	var err error
	if k.part, k.idFields, err = idPart(t); err != nil {
		return k, fmt.Errorf("%w: cannot make keys from the id type of kind %s: %w", conn.ErrInvalid, kind, err)
	}
	return k, nil
}

// Of returns the keys of a tenant.
func (k Keys[K]) Of(tenant string) (Keys[K], error) {
	if tenant == "" {
		return k, fmt.Errorf("%w: the tenant name for kind %s is empty", conn.ErrInvalid, k.Kind)
	}
	var room [2 * protocol.MaxKey]byte
	prefix := keyformat.AppendPrefix(room[:0], k.Kind, tenant)
	both := string(append(prefix, tenant...)) // so the copy of the name needs no allocation of its own
	k.prefix = both[:len(prefix)]
	k.Tenant = both[len(prefix):]
	return k, nil
}

// Key returns the key of an id. For a string or an integer, the key is all that it allocates.
func (k *Keys[K]) Key(id K) (string, error) {
	var room [protocol.MaxKey]byte
	b, err := k.AppendID(append(room[:0], k.prefix...), id)
	return keyformat.Key(k.Kind, b), err
}

// AppendID appends an escaped id. After an error it returns nil.
func (k *Keys[K]) AppendID(b []byte, id K) ([]byte, error) {
	switch t := reflect.TypeFor[K](); {
	case k.part != nil:
		text, err := k.part(nil, reflect.ValueOf(id))
		if err != nil {
			return nil, fmt.Errorf("%w: cannot make a key of kind %s: %w", conn.ErrInvalid, k.Kind, err)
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

// Prefix returns the beginning of all these keys, except those of very long ids.
func (k *Keys[K]) Prefix() string { return k.prefix }

// Composite reports whether ids are neither strings nor integers, and so may have pointers.
func (k *Keys[K]) Composite() bool { return k.part != nil }
