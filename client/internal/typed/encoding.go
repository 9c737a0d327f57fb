package typed

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"github.com/leasecache/leasecache/client/internal/clone"
	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/exact"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/packed"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Encoded is a value as it is stored.
type Encoded[V any] struct {
	Data    []byte
	Flags   uint32 // reserved.FlagCompressed, or 0
	Decoded *V     // what a reader gets. It may share memory with Data
}

// Encode encodes a value, and checks that it comes back. If it does not, the result is empty, except for the cause ChangedType.
// The error for Unencodable wraps ErrCodec.
func Encode[V any](f *Format, value *V) (e Encoded[V], _ *warning.Cause, err error) {
	body, err := marshal(f, *value)
	if _, isBytes := any(value).(*[]byte); err == nil && f.IsJSON() && !isBytes {
		if same := clone.ThroughJSON(value); same != nil {
			return pack(f, body, nil, same), nil, nil
		}
	}
	decoded := new(V)
	if err == nil {
		*decoded, err = Decode[V](f, body, 0)
	}
	if err != nil {
		return e, warning.Unencodable, withLikelyCause[V](f, fmt.Errorf("%w: %w", ErrCodec, err))
	}
	if f.AnyLoss {
		return pack(f, body, nil, decoded), nil, nil
	}
	switch lost, retyped := compare.Values(value, decoded, f.LossyFields); {
	case lost != nil:
		return e, warning.LostData, withLikelyCause[V](f, lost)
	case f.HasFingerprint && f.IsJSON():
		if e, err = packExactly(f, body, value, decoded, retyped); err != nil {
			return Encoded[V]{}, warning.ChangedForm, err
		}
		return e, nil, nil
	case retyped != nil:
		return pack(f, body, nil, decoded), warning.ChangedType, retyped
	}
	return pack(f, body, nil, decoded), nil, nil
}

// withLikelyCause adds the likely cause and its fix to the error of a value that does not decode to itself.
func withLikelyCause[V any](f *Format, err error) error {
	if !f.IsJSON() {
		return err
	}
	t := typeinfo.WithIgnoredMarshalText(reflect.TypeFor[V]())
	if t == nil {
		return err
	}
	return &warning.Cured{
		Err:  fmt.Errorf("%w; JSON encodes %v with the method AppendText of an embedded field, and not with its MarshalText", err, t),
		Cure: fmt.Sprintf("give %v a method AppendText of its own", t),
	}
}

func pack[V any](f *Format, body, repairs []byte, decoded *V) Encoded[V] {
	data, isPacked := packed.Pack(body, repairs, f.CompressAbove)
	if isPacked {
		return Encoded[V]{data, reserved.FlagCompressed, decoded}
	}
	return Encoded[V]{data, 0, decoded}
}

// packExactly adds the repairs that the decoded JSON needs, and checks that they give the value back.
func packExactly[V any](f *Format, body []byte, value, decoded *V, retyped error) (e Encoded[V], _ error) {
	repairs, err := exact.Diff(value, decoded, f.LossyFields)
	if err != nil || len(repairs) == 0 {
		return pack(f, body, nil, decoded), cmp.Or(err, retyped)
	}
	e = pack(f, body, repairs, decoded)
	if *decoded, err = Decode[V](f, e.Data, e.Flags); err != nil {
		return e, err
	}
	lost, retyped := compare.Values(value, decoded, f.LossyFields)
	repairs, err = exact.Diff(value, decoded, f.LossyFields)
	if len(repairs) > 0 {
		err = errors.New("a time has a zone that its name does not give back")
	}
	return e, cmp.Or(lost, retyped, err)
}

var errBytes = errors.New("a []byte that has passed through a codec needs a fingerprint, or it could be taken for one that has not; " +
	"use a type such as `type Secret []byte`, under a new name")

func marshal[V any](f *Format, value V) (data []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = Panicked(p)
		}
	}()
	switch raw, isBytes := any(&value).(*[]byte); {
	case isBytes && !f.Codec.Foreign:
		return append([]byte{}, *raw...), nil // a loader may return the same bytes again, and the caller may change its own
	case isBytes && !f.HasFingerprint:
		return nil, errBytes
	}
	return f.Codec.Marshal(value)
}

// Decode reverses Encode. It ignores the flags that Encode does not set.
func Decode[V any](f *Format, data []byte, flags uint32) (value V, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = Panicked(p)
		}
	}()
	var repairs []byte
	if flags&reserved.FlagCompressed != 0 {
		if data, repairs, err = packed.Unpack(data); err != nil {
			return value, err
		}
	}
	if len(repairs) > 0 {
		return unmarshalExactly[V](f, data, repairs)
	}
	return unmarshal[V](f, data)
}

func unmarshalExactly[V any](f *Format, body, repairs []byte) (V, error) {
	value, err := unmarshal[V](f, body)
	if err == nil {
		err = exact.Repair(&value, repairs)
	}
	return value, err
}

func unmarshal[V any](f *Format, data []byte) (V, error) {
	c := &f.Codec
	var plain V // not the one below, which is always moved to the heap
	if raw, ok := any(&plain).(*[]byte); ok && !(c.Foreign && f.HasFingerprint) {
		*raw = data
		return plain, nil
	}
	if c.Foreign {
		data = bytes.Clone(data)
	}
	value := new(V)
	if t := reflect.TypeFor[V](); c.Foreign && t.Kind() == reflect.Pointer {
		*value = reflect.New(t.Elem()).Interface().(V)
		return *value, c.Unmarshal(data, *value)
	}
	err := c.Unmarshal(data, value)
	return *value, err
}
