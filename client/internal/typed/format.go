package typed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"

	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// Package cache exports these errors, and describes them.
var (
	ErrCodec = errors.New("leasecache: the codec cannot store this value")
	ErrPanic = errors.New("leasecache: panic")
)

// ErrGoexit is the error of a loader that has neither returned nor panicked.
var ErrGoexit = fmt.Errorf("%w: the loader called runtime.Goexit", ErrPanic)

// Panicked returns the error for a recovered panic.
func Panicked(p any) error {
	if err, ok := p.(error); ok {
		return fmt.Errorf("%w: %w\n\n%s", ErrPanic, err, debug.Stack())
	}
	return fmt.Errorf("%w: %v\n\n%s", ErrPanic, p, debug.Stack())
}

// Codec turns values into bytes and back.
type Codec struct {
	Name      string // for the fingerprint; empty for the program's own
	Marshal   func(value any) ([]byte, error)
	Unmarshal func(data []byte, into any) error

	// Foreign says that the functions are the program's. They may hang, or decode in place. A value that is a pointer is passed to
	// Unmarshal as it is, with memory behind it. Other codecs get a pointer to it, and can leave it nil.
	Foreign bool
}

// Format has the options that say how ids and values are stored.
type Format struct {
	Codec         Codec
	CompressAbove int // 0: never
	AnyLoss       bool
	LossyFields   []string
	Normalizer    any // see cache.Normalize
}

// DefaultFormat is plain JSON.
func DefaultFormat() Format {
	return Format{Codec: Codec{Name: "json", Marshal: json.Marshal, Unmarshal: json.Unmarshal}}
}

// Check returns an error if the options are invalid.
func (f *Format) Check() error {
	if f.Codec.Marshal == nil || f.Codec.Unmarshal == nil {
		return fmt.Errorf("%w: Codec needs both a marshal and an unmarshal function", conn.ErrInvalid)
	}
	return nil
}

// Normalizer returns the function of cache.Normalize, or nil.
func Normalizer[K comparable](f *Format) (func(K) K, error) {
	normalize, _ := f.Normalizer.(func(K) K)
	if normalize == nil && f.Normalizer != nil {
		return nil, fmt.Errorf("%w: Normalize needs a %T that is not nil, and has a %T", conn.ErrInvalid, normalize, f.Normalizer)
	}
	return normalize, nil
}

// Encode returns the bytes of a value. Its error wraps ErrCodec.
func Encode[V any](f *Format, value V) (data []byte, compressed bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %w", ErrCodec, Panicked(p))
		}
	}()
	if raw, ok := any(&value).(*[]byte); ok {
		data = bytes.Clone(*raw) // a loader may return the same bytes again, and the caller may change its own
	} else if data, err = f.Codec.Marshal(value); err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrCodec, err)
	}
	if f.CompressAbove > 0 && len(data) > f.CompressAbove {
		if small := deflate(data); len(small) < len(data) {
			return small, true, nil
		}
	}
	return data, false, nil
}

// Decode reverses Encode.
func Decode[V any](f *Format, data []byte, compressed bool) (value V, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = Panicked(p)
		}
	}()
	if compressed {
		if data, err = inflate(data); err != nil {
			return value, err
		}
	}
	return unmarshal[V](&f.Codec, data)
}

func unmarshal[V any](c *Codec, data []byte) (V, error) {
	var plain V // not the one below, which is always moved to the heap
	if raw, ok := any(&plain).(*[]byte); ok {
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

// CheckRoundTrip decodes the bytes of a value, and returns the result, or what is wrong with it.
func CheckRoundTrip[V any](f *Format, value *V, data []byte, compressed bool) (*V, *warning.Cause, error) {
	decoded, err := Decode[V](f, data, compressed)
	if err != nil {
		return nil, warning.Unencodable, fmt.Errorf("%w: %w", ErrCodec, err)
	}
	if f.AnyLoss {
		return &decoded, nil, nil
	}
	switch lost, retyped := compare.Values(value, &decoded, f.LossyFields); {
	case lost != nil:
		return nil, warning.LostData, lost
	case retyped != nil:
		return nil, warning.ChangedType, retyped
	}
	return &decoded, nil, nil
}
