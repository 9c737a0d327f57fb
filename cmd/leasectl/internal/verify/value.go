package verify

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/leasecache/leasecache/internal/packed"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Value is what the cache serves for a key.
type Value struct {
	Data    []byte
	Flags   uint32
	Version uint64 // never the same for two stores of a key
	Age     time.Duration
	Err     error // why Data is missing
}

// flagsNotFound are those of packages client and client/cache for a missing row.
const flagsNotFound = 1<<31 | reserved.FlagMissing

func (v *Value) notFound() bool { return v.Flags&flagsNotFound != 0 && len(v.Data) == 0 }

func (v *Value) isGeneration() bool {
	return bytes.HasPrefix(v.Data, []byte(`"`+reserved.GenerationPrefix))
}

// layout returns the cache.Version with which the value was stored.
func (v *Value) layout() uint16 {
	if v.Flags&reserved.FlagVersion == 0 {
		return 0
	}
	return uint16(v.Flags & reserved.MaskVersion)
}

// plain returns what the value's codec has made.
func (v *Value) plain() ([]byte, error) {
	if v.Flags&reserved.FlagCompressed == 0 {
		return v.Data, nil
	}
	data, _, err := packed.Unpack(v.Data)
	return data, err
}

// parseJSON keeps all digits of numbers.
func parseJSON(data []byte) (value any, ok bool) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	ok = json.Valid(data) && d.Decode(&value) == nil
	return value, ok
}
