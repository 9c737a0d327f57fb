package sqldriver

import (
	"database/sql/driver"
	"go/importer"
	"go/types"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
)

func TestPgxIsFoundInsideWrappers(t *testing.T) {
	type traced struct{ driver.Connector }
	require.True(t, takesFromPool(&traced{stdlib.GetPoolConnector(new(pgxpool.Pool))}))
	require.False(t, takesFromPool(&traced{stdlib.GetConnector(pgx.ConnConfig{})}))
	require.False(t, layersOf(struct{ driver.Conn }{new(stdlib.Conn)}).hooked)
}

// Package sql looks for optional interfaces, so a wrapper that lacks a new one changes what programs can do.
func TestEveryInterfaceOfDriversIsPassedOn(t *testing.T) {
	scanner := &conn{pool: new(pool), layers: layers{types: new(typeMap)}}
	scanner.pool.scansColumns.Store(new(true))
	copied := scanner.withScanner(new(copiedRows), nil)
	ours := []any{new(pool), new(conn), new(prepared), new(tx), copied}
	// The connector returns the driver's own drivers and results, values are the program's, and the others are deprecated.
	exempt := strings.Fields("Driver DriverContext Result Valuer ValueConverter Execer Queryer ColumnConverter")
	all, err := importer.Default().Import("database/sql/driver")
	require.NoError(t, err)
	for _, name := range all.Scope().Names() {
		declared, isType := all.Scope().Lookup(name).(*types.TypeName)
		if !isType || !declared.Exported() || !types.IsInterface(declared.Type()) || slices.Contains(exempt, name) {
			continue
		}
		require.True(t, slices.ContainsFunc(ours, func(wrapper any) bool {
			for method := range declared.Type().Underlying().(*types.Interface).Methods() {
				if !reflect.ValueOf(wrapper).MethodByName(method.Name()).IsValid() {
					return false
				}
			}
			return true
		}), "no wrapper implements driver.%s", name)
	}
}
