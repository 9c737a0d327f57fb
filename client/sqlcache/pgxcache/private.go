package pgxcache

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// pgx offers no way to ask for these things. If its private fields change, each result errs on the safe side, and a test fails.

// preparedText returns the text of the statement that the program has prepared under a name, or else its argument. A name that is
// taken for a text counts as a write.
func preparedText(conn *pgx.Conn, name string) (text string) {
	text = name
	defer func() { _ = recover() }() // of reflection, if pgx has other fields
	if found := reflect.ValueOf(conn).Elem().FieldByName("preparedStatements").MapIndex(reflect.ValueOf(name)); found.IsValid() {
		return found.Elem().FieldByName("SQL").String()
	}
	return name
}

// unknownCommit stands for a commit whose text is not known. It counts as a write with all effects.
const unknownCommit = unknownText + "; COMMIT"

// txOptionsOf returns what the program has given to Batch.BeginTx.
func txOptionsOf(b *pgx.Batch) (commitQuery string, beginsTx bool) {
	commitQuery = unknownCommit
	defer func() { _ = recover() }() // of reflection, if pgx has other fields
	options := reflect.ValueOf(b).Elem().FieldByName("txOptions")
	if options.IsNil() {
		return "", false
	}
	return options.Elem().FieldByName("CommitQuery").String(), true
}

// describeTypes returns a text for what the program has changed in a type map. The map decides how arguments are encoded, and in
// which formats the server sends a result.
func describeTypes(m *pgtype.Map) (text string, areDefault bool) {
	text = fmt.Sprintf(" unknown types %p", m)
	defer func() { _ = recover() }() // of reflection, if pgx has other fields
	var changes []string
	private := reflect.ValueOf(m).Elem()
	for oid := range private.FieldByName("oidToType").Seq() {
		t, _ := m.TypeForOID(uint32(oid.Uint()))
		changes = append(changes, fmt.Sprintf("%d %s %T %d", t.OID, t.Name, t.Codec, t.Codec.PreferredFormat()))
	}
	goTypes := private.FieldByName("reflectTypeToName")
	for goType, name := range reflect.NewAt(goTypes.Type(), goTypes.Addr().UnsafePointer()).Elem().Interface().(map[reflect.Type]string) {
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
