package pgxcache

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
)

// arguments are those of one call, as pgx understands them.
type arguments struct {
	text     string // with $1, $2 and so on in place of named arguments
	values   []any
	options  []any             // the query mode and the formats of the result
	rewriter pgx.QueryRewriter // nil unless text and values still need one
}

func splitArguments(ctx context.Context, sql string, all []any) arguments {
	a := arguments{text: sql, values: all}
	for ; len(a.values) > 0; a.values = a.values[1:] {
		if rewriter, ok := a.values[0].(pgx.QueryRewriter); ok {
			a.rewriter = rewriter
		} else if isOption(a.values[0]) {
			a.options = append(a.options, a.values[0])
		} else {
			break
		}
	}
	if isNamedArgs(a.rewriter) {
		if text, values, err := a.rewriter.RewriteQuery(ctx, nil, sql, a.values); err == nil {
			a.text, a.values, a.rewriter = text, values, nil
		}
	}
	return a
}

func isOption(arg any) bool {
	switch arg.(type) {
	case pgx.QueryExecMode, pgx.QueryResultFormats, pgx.QueryResultFormatsByOID:
		return true
	}
	return false
}

// isNamedArgs reports whether a rewriter is one of pgx's own, which need no connection and have no effects.
func isNamedArgs(rewriter pgx.QueryRewriter) bool {
	switch rewriter.(type) {
	case pgx.NamedArgs, pgx.StrictNamedArgs:
		return true
	}
	return false
}

// hasOwnRewriter reports whether the arguments of a call include a QueryRewriter of the program.
func hasOwnRewriter(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		rewriter, ok := arg.(pgx.QueryRewriter)
		return ok && !isNamedArgs(rewriter)
	})
}

// rewritten is a pgx.QueryRewriter that repeats the result of another one, so that this one runs only once.
type rewritten struct {
	text   string
	values []any
	err    error
}

func (r rewritten) RewriteQuery(context.Context, *pgx.Conn, string, []any) (string, []any, error) {
	return r.text, r.values, r.err
}
