package pgxprivate

import "reflect"

// This file covers the types of packages pgx and pgtype.

// PreparedText returns the text of the statement that has been prepared under name on a *pgx.Conn, or
// else name itself. That is also the safe answer, because a name that is taken for SQL counts as a write.
func PreparedText(conn any, name string) (text string) {
	text = name
	defer recoverMismatch("pgx.Conn.preparedStatements")
	statements := reflect.ValueOf(conn).Elem().FieldByName("preparedStatements")
	if found := statements.MapIndex(reflect.ValueOf(name)); found.IsValid() {
		return stringOf(found.Elem().FieldByName("SQL"))
	}
	return name
}

// stringOf is Value.String, but panics for a value that is no string.
func stringOf(v reflect.Value) string { return v.Convert(reflect.TypeFor[string]()).String() }

// BatchTx reports whether BeginTx has been called on a *pgx.Batch, and returns the CommitQuery of its
// options. ok is false on a mismatch.
func BatchTx(batch any) (beginsTx bool, commitQuery string, ok bool) {
	defer recoverMismatch("pgx.Batch.txOptions")
	options := reflect.ValueOf(batch).Elem().FieldByName("txOptions")
	if options.IsNil() {
		return false, "", true
	}
	return true, stringOf(options.Elem().FieldByName("CommitQuery")), true
}

// Registrations returns what the program has registered with a *pgtype.Map: the OIDs of RegisterType, and
// the names of RegisterDefaultPgType by their Go types. ok is false on a mismatch.
func Registrations(typeMap any) (oids []uint32, names map[reflect.Type]string, ok bool) {
	defer recoverMismatch("pgtype.Map.oidToType")
	private := reflect.ValueOf(typeMap).Elem()
	for oid := range private.FieldByName("oidToType").Seq() {
		oids = append(oids, uint32(oid.Uint()))
	}
	return oids, readable(private.FieldByName("reflectTypeToName")).Interface().(map[reflect.Type]string), true
}

// UnwrapScanner takes apart a result of pgtype.Map.SQLScanner. It returns the *pgtype.Map and the
// destination. ok is false for any other value, and on a mismatch.
func UnwrapScanner(scanner any) (typeMap, into any, ok bool) {
	if reflect.TypeOf(scanner).String() != "*pgtype.sqlScannerWrapper" {
		return nil, nil, false
	}
	defer recoverMismatch("pgtype.sqlScannerWrapper")
	private := reflect.ValueOf(scanner).Elem()
	return readable(private.FieldByName("m")).Interface(), readable(private.FieldByName("v")).Interface(), true
}
