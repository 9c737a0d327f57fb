package connector

import (
	"context"
	"database/sql/driver"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
)

var errOtherSession = errors.New("the connector's own connection has other settings")

// repetition returns a loader with which CheckFreshness runs the query again, on the connector's own connection. It is nil if the arguments cannot
// be copied.
func (q *query) repetition() base.Loader {
	k, original := q.connector, q.session.keyScope
	again := query{Call: Call{Text: strings.Clone(q.Text), Args: slices.Clone(q.Args)}, connector: k, statement: q.statement}
	for i := range again.Args {
		if !detach(reflect.ValueOf(&again.Args[i].Value).Elem()) {
			return nil
		}
	}
	return func(ctx context.Context, _ []string) ([]base.Result, error) {
		var result base.Result
		result.Err = k.own.WithBackend(ctx, func(own Backend) error {
			c := k.NewConn(own, Traits{Name: original.frontEnd})
			if c.readSession(ctx, k.tracked.Settings()) != nil || c.lastSession().keyScope != original {
				return errOtherSession
			}
			rows, v, err := again.runTracked(ctx, c)
			if err != nil {
				return err
			}
			result.Value = v
			return rows.Close()
		})
		return []base.Result{result}, nil
	}
}

// detach replaces an argument by a copy that shares no memory with the program, or returns false. keyOf has accepted the argument.
func detach(v reflect.Value) bool {
	switch kind := v.Kind(); {
	case v.IsZero(), v.Type() == reflect.TypeFor[time.Time](), v.Type().PkgPath() == "net/netip":
	case kind == reflect.String:
		v.SetString(strings.Clone(v.String()))
	case kind == reflect.Interface, kind == reflect.Pointer:
		target := reflect.New(v.Elem().Type())
		target.Elem().Set(v.Elem())
		if !detach(target.Elem()) {
			return kind == reflect.Interface && detachValuer(v)
		}
		if kind == reflect.Interface {
			target = target.Elem()
		}
		v.Set(target)
	case kind == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		fallthrough
	case kind == reflect.Array:
		for i := range v.Len() {
			if !detach(v.Index(i)) {
				return false
			}
		}
	case kind == reflect.Struct, kind == reflect.Map:
		return false
	}
	return true
}

// detachValuer replaces a driver.Valuer in an empty interface by its value.
func detachValuer(v reflect.Value) bool {
	valuer, ok := v.Interface().(driver.Valuer)
	if !ok || v.Type().NumMethod() > 0 {
		return false
	}
	value, err := valuer.Value()
	v.Set(reflect.ValueOf(&value).Elem())
	return err == nil && detach(v)
}
