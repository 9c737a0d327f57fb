package pgxprivate

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"weak"
)

// This file covers pgx's driver for database/sql. Its functions take the struct of a stdlib.Conn, as
// drivers.Walk finds it below the program's wrappers.

// HasResetHook reports whether pgx may pass the connection to a function of the program before each use.
// Such a function may, for example, set a tenant's search path. The safe answer is true.
func HasResetHook(conn reflect.Value) bool {
	own, found := reflect.PointerTo(conn.Type()).MethodByName("ResetSession")
	if !found || conn.Kind() != reflect.Struct || conn.FieldByName("resetSessionFunc").Kind() != reflect.Func {
		reportMismatch("stdlib.Conn.resetSessionFunc")
		return true
	}
	for field, hook := range conn.Fields() {
		if hook.Kind() != reflect.Func || hook.IsNil() || field.Name == "close" || field.Name == "shouldPing" {
			continue
		}
		if sourceDir(hook) != sourceDir(own.Func) {
			return true
		}
	}
	return false
}

// sourceDir returns the directory of a function's source file. The function's name would not identify
// its package, because it changes with inlining.
func sourceDir(f reflect.Value) string {
	file, _ := runtime.FuncForPC(f.Pointer()).FileLine(f.Pointer())
	return path.Dir(file)
}

// HasPingHook reports whether a function of the program decides when pgx pings the connection. The safe
// answer is false.
func HasPingHook(conn reflect.Value) bool {
	defer recoverMismatch("stdlib.Conn.shouldPing")
	return !conn.FieldByName("shouldPing").IsNil()
}

// Identity identifies the *pgx.Conn below the connection, without keeping it alive. The safe answer is zero.
func Identity(conn reflect.Value) weak.Pointer[byte] {
	defer recoverMismatch("stdlib.Conn.conn")
	return weak.Make((*byte)(conn.FieldByName("conn").UnsafePointer()))
}

// QueryMode returns the name of the connection's default pgx.QueryExecMode, such as "cache statement". It
// returns "" if that mode cannot work because the statement cache is disabled, and on a mismatch.
func QueryMode(conn reflect.Value) string {
	defer recoverMismatch("pgx.Conn.config")
	config := conn.FieldByName("conn").Elem().FieldByName("config").Elem() // a connection from a pgxpool has it too
	mode := config.FieldByName("DefaultQueryExecMode")
	name := fmt.Sprint(reflect.ValueOf(mode.Int()).Convert(mode.Type()).Interface())
	if name == "cache statement" && config.FieldByName("StatementCacheCapacity").Int() <= 0 {
		return ""
	}
	return name
}

// ExecMode returns pgx.QueryExecModeExec, the query argument with which pgx sends a new text in one round
// trip. It returns nil if the connection's default mode does so anyway, and on a mismatch.
func ExecMode(conn reflect.Value) any {
	const field = "stdlib.Conn.connConfig"
	defer recoverMismatch(field)
	const exec = 4 // the lower modes describe a statement first
	configured := conn.FieldByName("connConfig").FieldByName("DefaultQueryExecMode")
	mode := reflect.ValueOf(exec).Convert(configured.Type()).Interface()
	switch {
	case fmt.Sprint(mode) != "exec":
		reportMismatch(field)
	case configured.Int() < exec:
		return mode
	}
	return nil
}

// HoldsPool reports whether a driver.Connector's struct refers to a pgxpool.Pool, as that of
// stdlib.GetPoolConnector does.
func HoldsPool(connector reflect.Value) bool {
	if connector.Kind() != reflect.Struct {
		return false
	}
	hasField := false
	for field, value := range connector.Fields() {
		if field.Type.String() == "*pgxpool.Pool" {
			if !value.IsNil() {
				return true
			}
			hasField = true
		}
	}
	if !hasField && connector.Type().String() == "stdlib.connector" {
		reportMismatch("stdlib.connector.pool")
	}
	return false
}
