package cache

import (
	"reflect"

	"github.com/leasecache/leasecache/client/internal/clone"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/typed"
)

// decodings lets a cache clone the value of a hit whose bytes this process has decoded before, which is several times faster.
type decodings[V any] struct {
	memory  *local.Decodings
	benefit *local.Benefit
	clone   func(V) (V, bool)
}

// decoding is a local.Value.
type decoding[V any] struct {
	flags  uint32
	isJSON bool
	digest uint64
	value  V
}

func (d *decoding[V]) Size() int                { return clone.Size(d) }
func (d *decoding[V]) Stored() (uint32, string) { return d.flags, "" }

// setDecodings decides whether the cache remembers its decoded hits. It leaves out the values that need no decoding, those with
// copies, and those whose decoders belong to the program.
func (c *Cache[K, V]) setDecodings() {
	c.decodings = nil
	t := reflect.TypeFor[V]()
	if c.source == nil || t == reflect.TypeFor[[]byte]() || c.near && c.tags == nil || c.format().Codec.Foreign || !clone.DecodesAlike(t) {
		return
	}
	if memory, copyOf := hook.Of(c.client).Decodings, clone.For[V](); memory != nil && copyOf != nil {
		c.decodings = &decodings[V]{memory, &c.use.benefit, copyOf}
	}
}

// decode is typed.Decode for the hit of a key. A nil receiver remembers nothing.
func (all *decodings[V]) decode(f *typed.Format, key string, data []byte, flags uint32) (V, error) {
	if all == nil || !all.memory.Fits(len(data)) {
		return typed.Decode[V](f, data, flags)
	}
	weight, looks := all.benefit.Weight()
	if !looks {
		return typed.Decode[V](f, data, flags)
	}
	lookup := all.memory.Find(key, data)
	if known, ok := lookup.Found.(*decoding[V]); ok && known.digest == lookup.Digest && known.flags == flags && known.isJSON == f.IsJSON() {
		all.benefit.Add(weight, len(data), true)
		own, _ := all.clone(known.value) // that has worked before
		return own, nil
	}
	value, err := typed.Decode[V](f, data, flags)
	pays := false
	if err == nil && all.memory.IsRepeated(lookup) {
		if own, ok := all.clone(value); ok {
			pays = all.memory.Keep(lookup, &decoding[V]{flags, f.IsJSON(), lookup.Digest, own})
		}
	}
	all.benefit.Add(weight, len(data), pays)
	return value, err
}
