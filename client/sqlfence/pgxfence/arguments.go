package pgxfence

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// request is one load. It has copies of its ids, because a shared trip may outlive its caller.
type request struct {
	args    []any
	collect collector
	// elements has the ids of a batch as Query would send them. It is nil for other loads, and for ids with several fields.
	elements []any
}

func requestOfOne[K any](id K, takesSeveral bool, collect collector) request {
	return request{args: rules.Arguments(retain.Value(id), takesSeveral), collect: collect}
}

func requestOfMany[K any](given []K, collect collector) request {
	ids := make([]K, len(given)) // nil would be NULL
	for i, id := range given {
		ids[i] = retain.Value(id)
	}
	r := request{args: []any{ids}, collect: collect, elements: make([]any, len(ids))}
	for i, id := range ids {
		args := rules.Arguments(id, false)
		if len(args) != 1 {
			r.elements = nil
			break
		}
		r.elements[i] = args[0]
	}
	return r
}

// parameters tries the arguments of a statement before they join a batch. There, an id that pgx cannot encode would fail all
// loads, and close the connection.
type parameters struct {
	statement string
	isName    bool // of a statement that the program has prepared, whose text is not known here
	types     atomic.Pointer[pgconn.StatementDescription]
}

// prepare returns the arguments to send. invalid is an error of the request alone, and err one of the statement or the connection.
func (p *parameters) prepare(ctx context.Context, conn *pgx.Conn, r request) (args []any, invalid, err error) {
	if !stateOf(conn).describes {
		if array, ok := r.arrayText(conn.TypeMap()); ok {
			return array, nil, nil
		}
		return r.args, nil, nil // in these modes, an error of encoding leaves the connection open
	}
	if p.isName || r.isRewritten() {
		return r.args, nil, nil
	}
	if types := p.types.Load(); types != nil {
		args, invalid = r.encodable(conn, types)
		if invalid == nil {
			return args, nil, nil
		}
	}
	types, err := conn.PgConn().Prepare(ctx, "", p.statement, nil) // also after an error, as a migration may have widened the column
	if err != nil {
		return nil, nil, err
	}
	types.Fields = nil
	p.types.Store(types)
	args, invalid = r.encodable(conn, types)
	return args, invalid, nil
}

// disagree reports whether pgx has failed to encode arguments that prepare has accepted. Then one of the two has the types from before
// a migration, and both forget them.
func (p *parameters) disagree(err error) bool {
	failed, ok := errors.AsType[pgx.ErrPreprocessingBatch](err)
	return ok && strings.HasPrefix(failed.Error(), "error preprocessing batch (build)") && p.types.Swap(nil) != nil
}

func (r request) isRewritten() bool {
	if len(r.args) == 0 {
		return false
	}
	_, ok := r.args[0].(pgx.QueryRewriter)
	return ok
}

func (r request) encodable(conn *pgx.Conn, types *pgconn.StatementDescription) ([]any, error) {
	m := conn.TypeMap()
	err := stateOf(conn).encoder.Build(m, types, r.args)
	if err == nil {
		return r.args, nil
	}
	if array, ok := r.arrayText(m); ok {
		return array, nil
	}
	return nil, err
}

// arrayText returns the argument of a batch as a text. pgx can encode more types of ids than slices of them.
func (r request) arrayText(m *pgtype.Map) (args []any, ok bool) {
	if r.elements == nil {
		return nil, false
	}
	texts := make([]*string, len(r.elements))
	for i, element := range r.elements {
		text, err := m.Encode(0, pgtype.TextFormatCode, element, []byte{})
		if err != nil {
			return nil, false
		}
		if text != nil {
			texts[i] = new(string(text))
		}
	}
	return []any{pgsql.ArrayText(texts)}, true
}
