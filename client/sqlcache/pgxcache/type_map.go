package pgxcache

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasecache/leasecache/client/internal/pgxprivate"
)

// describeTypes returns a text for what the program has changed in a type map. The map decides how arguments are encoded, and in
// which formats the server sends a result.
func describeTypes(m *pgtype.Map) (text string, areDefault bool) {
	oids, names, ok := pgxprivate.Registrations(m)
	if !ok {
		return fmt.Sprintf(" unknown types %p", m), false
	}
	var changes []string
	for _, oid := range oids {
		t, _ := m.TypeForOID(oid)
		changes = append(changes, fmt.Sprintf("%d %s %T %d", t.OID, t.Name, t.Codec, t.Codec.PreferredFormat()))
	}
	for goType, name := range names {
		changes = append(changes, fmt.Sprint(goType, " ", name))
	}
	slices.Sort(changes)
	if wrappers := wrapperNames(m); !slices.Equal(wrappers, defaultWrappers()) {
		changes = append(changes, wrappers...)
	}
	if len(changes) == 0 {
		return "", true
	}
	return fmt.Sprintf(" types %x", sha256.Sum256(fmt.Append(nil, changes))), false
}

var defaultWrappers = sync.OnceValue(func() []string { return wrapperNames(pgtype.NewMap()) })

func wrapperNames(m *pgtype.Map) (names []string) {
	for _, list := range []any{m.TryWrapEncodePlanFuncs, m.TryWrapScanPlanFuncs} {
		for _, wrapper := range reflect.ValueOf(list).Seq2() {
			names = append(names, runtime.FuncForPC(wrapper.Pointer()).Name())
		}
	}
	return names
}
