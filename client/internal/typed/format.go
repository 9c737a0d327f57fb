package typed

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/leasecache/leasecache/client/internal/conn"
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

	// HasFingerprint is false for a store, and for NoFingerprint. Their values keep the form in which 0.15.0 and other languages read them.
	HasFingerprint bool
}

// IsJSON reports whether the program has chosen no codec.
func (f *Format) IsJSON() bool { return f.Codec.Name == "json" }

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
