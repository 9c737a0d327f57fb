package exact

import (
	"encoding/json"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// Go cannot find a type by its name. So a process knows the usual types of drivers, and those that its own loaders have put into
// an interface. For a value with another one, it calls the loader, and so learns it.

var ids, types sync.Map // each has the keys of the other

var learnUsualTypes = sync.OnceFunc(func() {
	for _, v := range []any{
		0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0), float32(0),
		[]byte{}, [16]byte{}, []any{}, []string{}, map[string]any{}, time.Time{}, time.Duration(0), json.Number(""),
	} {
		idOf(reflect.TypeOf(v))
	}
})

// idOf returns a hash of a type's name and shape.
func idOf(t reflect.Type) uint64 {
	if id, ok := ids.Load(t); ok {
		return id.(uint64)
	}
	id := xxhash.Sum64String(typeinfo.Name(t) + " " + typeinfo.Shape(t, "json"))
	types.LoadOrStore(id, t)
	ids.Store(t, id)
	return id
}

func typeOf(id uint64) (reflect.Type, error) {
	learnUsualTypes()
	t, ok := types.Load(id)
	if !ok {
		return nil, errors.New("the value has a type in an interface that this process has not loaded yet")
	}
	return t.(reflect.Type), nil
}
