package cache

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"reflect"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Gob stores values by encoding/gob instead of JSON. Only Go programs can read them. A time loses the name of its zone, and an
// empty slice returns as nil.
func Gob() Option {
	return func(s *settings) {
		s.format().Codec = typed.Codec{
			Name: "gob",
			Marshal: func(value any) ([]byte, error) {
				if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && v.IsNil() { // gob would panic
					return nil, errors.New("gob: cannot encode a nil pointer")
				}
				var out bytes.Buffer
				err := gob.NewEncoder(&out).Encode(value)
				return out.Bytes(), err
			},
			Unmarshal: func(data []byte, into any) error { return gob.NewDecoder(bytes.NewReader(data)).Decode(into) },
		}
	}
}

// Codec replaces JSON, for example by msgpack.Marshal and msgpack.Unmarshal. unmarshal gets a pointer to a value or, if
// the values are pointers, such a pointer. For example, for protobuf messages:
//
//	cache.Codec(
//		func(m any) ([]byte, error) { return proto.Marshal(m.(proto.Message)) },
//		func(data []byte, m any) error { return proto.Unmarshal(data, m.(proto.Message)) },
//	)
//
// Messages need that codec if they have unknown fields or extensions, or are opaque, the default from edition 2024 on. Never use
// AllowLoss for those. It takes one message, so put a list into a message.
//
// The codec also gets values of type []byte, so it can encrypt them. That needs a fingerprint: with NoFingerprint they are not cached,
// and a store refuses to write them. A named type such as `type Secret []byte` always works.
func Codec(marshal func(value any) ([]byte, error), unmarshal func(data []byte, into any) error) Option {
	return func(s *settings) {
		s.format().Codec = typed.Codec{Marshal: marshal, Unmarshal: unmarshal, Foreign: true}
	}
}

// lacksMarkers reports whether a hit in a cache of sqlcache was stored by another loader, so that nothing invalidates it.
func (s *settings) lacksMarkers(v *base.Value) bool {
	if !s.marked || !v.IsHit() {
		return false
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	_, has := parts.Find(list, reserved.AnnouncementKey)
	return !has
}

// decoded has the results of decode.
type decoded[V any] struct {
	value   V
	missing bool // there is no such row
	isTaken bool // GetMany has returned the value
	err     error
}

func (d *decoded[V]) result() (V, error) {
	if d.missing {
		return d.value, ErrNotFound
	}
	return d.value, d.err
}

// decodeWithin is decode, but runs a custom codec in a goroutine, so that it can return when ctx ends.
func decodeWithin[V any](ctx context.Context, s *settings, v base.Value) (d decoded[V]) {
	if !s.format().Codec.Foreign || ctx.Done() == nil {
		d.value, d.missing, d.err = decode[V](s, v)
		return d
	}
	d, err := interruptible(ctx, func() (decoded[V], error) { return decodeWithin[V](context.Background(), s, v), nil })
	if err != nil {
		d.err = err
	}
	return d
}

var errOtherType = errors.New("the cached value was stored by a cache of another type")

// decode returns a stored value, whatever has become of its parts. The error says why this release cannot use it.
func decode[V any](s *settings, v base.Value) (value V, missing bool, err error) {
	return decodeWith[V](nil, s, "", v)
}

// decodeWith is decode that may remember the value of a key.
func decodeWith[V any](known *decodings[V], s *settings, key string, v base.Value) (value V, missing bool, err error) {
	if s.lacksMarkers(&v) {
		return value, false, errors.New("the cached value was stored by an earlier loader")
	}
	_, v.Flags, v.Data = reserved.SplitParts(v.Flags, v.Data)
	switch flags := v.Flags &^ reserved.FlagCompressed; {
	case s.acceptsMissing(flags):
		return value, true, nil
	case v.Unshared != nil:
		return *v.Unshared.(*V), false, nil
	case s.acceptsValue(flags):
	case flags&^reserved.MaskFingerprint == s.flags(0):
		return value, false, errOtherType
	default:
		return value, false, errors.New("the cached value was stored by another release or another program")
	}
	value, err = known.decode(s.format(), key, v.Data, v.Flags)
	return value, false, err
}

// Comparer implements hook.Comparer. One value may have many encodings, as under a codec that encrypts.
func (r *reading[K, V]) Comparer() hook.Comparison {
	s := &r.c.settings
	return func(cached, loaded base.Value) (equal, certain bool) {
		then, wasMissing, err1 := decode[V](s, cached)
		now, isMissing, err2 := decode[V](s, loaded)
		switch {
		case err1 != nil || err2 != nil:
			return false, false
		case wasMissing || isMissing:
			return wasMissing == isMissing, true
		case bytes.Equal(cached.Data, loaded.Data), reflect.DeepEqual(then, now):
			return true, true
		case s.format().IsJSON() && cached.Flags == loaded.Flags:
			return false, true
		}
		lost, _ := compare.Values(&then, &now, nil)
		gained, _ := compare.Values(&now, &then, nil)
		return lost == nil && gained == nil, true
	}
}
