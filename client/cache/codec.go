package cache

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasecache/leasecache/client/cache/internal/compare"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// codec turns values into bytes and back.
type codec struct {
	name      string // for the fingerprint; empty for the program's own
	marshal   func(value any) ([]byte, error)
	unmarshal func(data []byte, into any) error

	// message says that a value that is a pointer is passed to unmarshal as it is, with memory behind it. Otherwise
	// unmarshal gets a pointer to it, and can leave it nil.
	message bool
	// foreign says that the functions are the program's, which may hang.
	foreign bool
}

var jsonCodec = codec{name: "json", marshal: json.Marshal, unmarshal: json.Unmarshal}

// Gob stores values by encoding/gob instead of JSON. Only Go programs can read them.
func Gob() Option {
	return func(s *settings) {
		s.codec = codec{
			name: "gob",
			marshal: func(value any) ([]byte, error) {
				if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && v.IsNil() { // gob would panic
					return nil, errors.New("gob: cannot encode a nil pointer")
				}
				var out bytes.Buffer
				err := gob.NewEncoder(&out).Encode(value)
				return out.Bytes(), err
			},
			unmarshal: func(data []byte, into any) error { return gob.NewDecoder(bytes.NewReader(data)).Decode(into) },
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
func Codec(marshal func(value any) ([]byte, error), unmarshal func(data []byte, into any) error) Option {
	return func(s *settings) {
		s.codec = codec{marshal: marshal, unmarshal: unmarshal, message: true, foreign: true}
	}
}

// flags returns the client flags of an uncompressed value.
func (s *settings) flags() uint32 {
	if s.version == 0 {
		return s.fingerprint
	}
	return s.fingerprint | reserved.FlagVersion | uint32(s.version)
}

// encode returns a value as it is stored.
func encode[V any](s *settings, value V) (v base.Value, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %w", ErrCodec, panicked(p))
		}
	}()
	if data, ok := any(&value).(*[]byte); ok {
		v.Data = bytes.Clone(*data) // the loader may return the same bytes again, and the caller may change its own
	} else if v.Data, err = s.codec.marshal(value); err != nil {
		return v, fmt.Errorf("%w: %w", ErrCodec, err)
	}
	v.Flags = s.flags()
	if s.compress > 0 && len(v.Data) > s.compress {
		if small := deflate(v.Data); len(small) < len(v.Data) {
			v.Data, v.Flags = small, v.Flags|reserved.FlagCompressed
		}
	}
	return v, nil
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
	if !s.codec.foreign || ctx.Done() == nil {
		d.value, d.missing, d.err = decode[V](s, v)
		return d
	}
	d, err := interruptible(ctx, func() (decoded[V], error) { return decodeWithin[V](context.Background(), s, v), nil })
	if err != nil {
		d.err = err
	}
	return d
}

// decode returns a stored value, whatever has become of its parts. The error says why this release cannot use it.
func decode[V any](s *settings, v base.Value) (value V, missing bool, err error) {
	if s.lacksMarkers(&v) {
		return value, false, errors.New("the cached value was stored by an earlier loader")
	}
	_, v.Flags, v.Data = reserved.SplitParts(v.Flags, v.Data)
	switch flags := v.Flags &^ reserved.FlagCompressed; {
	case flags&reserved.FlagMissing != 0:
		return value, true, nil
	case v.Unshared != nil:
		return *v.Unshared.(*V), false, nil
	case flags == s.flags(), flags == s.flags()&^reserved.MaskFingerprint:
	case (flags^s.flags())&^reserved.MaskFingerprint == 0:
		return value, false, hook.ErrRival
	default:
		return value, false, errors.New("the cached value was stored by another release or another program")
	}
	defer func() {
		if p := recover(); p != nil {
			err = panicked(p)
		}
	}()
	data := v.Data
	if v.Flags&reserved.FlagCompressed != 0 {
		if data, err = inflate(data); err != nil {
			return value, false, err
		}
	}
	if value, err = unmarshal[V](&s.codec, data); err != nil {
		return value, false, err
	}
	return value, false, nil
}

func unmarshal[V any](c *codec, data []byte) (V, error) {
	var plain V // not the one below, which is always moved to the heap
	if raw, ok := any(&plain).(*[]byte); ok {
		*raw = data
		return plain, nil
	}
	if c.foreign {
		data = bytes.Clone(data) // it may decode in place
	}
	value := new(V)
	if t := reflect.TypeFor[V](); c.message && t.Kind() == reflect.Pointer {
		*value = reflect.New(t.Elem()).Interface().(V)
		return *value, c.unmarshal(data, *value)
	}
	err := c.unmarshal(data, value)
	return *value, err
}

// checkRoundTrip returns what would be wrong with a hit on a stored value, or nil.
func checkRoundTrip[V any](s *settings, loaded V, stored base.Value) (*warning.Cause, error) {
	decoded, _, err := decode[V](s, stored)
	if err != nil {
		return warning.Unencodable, fmt.Errorf("%w: %w", ErrCodec, err)
	}
	if s.anyLoss {
		return nil, nil
	}
	switch lost, retyped := compare.Values(&loaded, &decoded, s.lossyFields); {
	case lost != nil:
		return warning.LostData, lost
	case retyped != nil:
		return warning.ChangedType, retyped
	}
	return nil, nil
}
