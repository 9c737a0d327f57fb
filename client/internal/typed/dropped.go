package typed

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/packed"
	"github.com/leasecache/leasecache/internal/reserved"
)

// DroppedMember compares stored JSON with the value that Decode has made of it. It returns the name of a member that has data and no
// place in the value, or "".
func DroppedMember[V any](f *Format, data []byte, flags uint32, decoded *V) string {
	if _, isBytes := any(decoded).(*[]byte); isBytes || !f.IsJSON() {
		return ""
	}
	if flags&reserved.FlagCompressed != 0 {
		data, _, _ = packed.Unpack(data) // Decode has done that too
	}
	again, err := marshal(f, *decoded)
	if err != nil || bytes.Equal(again, data) {
		return ""
	}
	var stored, kept any
	if json.Unmarshal(data, &stored) != nil || json.Unmarshal(again, &kept) != nil {
		return ""
	}
	return droppedMember(stored, kept)
}

func droppedMember(stored, kept any) string {
	switch stored := stored.(type) {
	case []any:
		kept, _ := kept.([]any)
		for i := range min(len(stored), len(kept)) {
			if name := droppedMember(stored[i], kept[i]); name != "" {
				return name
			}
		}
	case map[string]any:
		kept, isObject := kept.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(stored)) {
			value, isKept := memberOf(kept, name)
			if isObject && !isKept && hasData(stored[name]) {
				return name
			}
			if inner := droppedMember(stored[name], value); inner != "" {
				return inner
			}
		}
	}
	return ""
}

// memberOf falls back on another case, as decoding does.
func memberOf(object map[string]any, name string) (any, bool) {
	if value, ok := object[name]; ok {
		return value, true
	}
	for other, value := range object {
		if strings.EqualFold(other, name) {
			return value, true
		}
	}
	return nil, false
}

// hasData reports whether a JSON value differs from what a Go value has if nobody has set it.
func hasData(value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) > 0
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(value)), hasData)
	}
	return !slices.Contains([]any{nil, false, 0.0, "", "0001-01-01T00:00:00Z"}, value)
}
