package pgxcache

import (
	"cmp"
	"context"
	"database/sql/driver"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// A query of a Pool has one of three results: a hit, rows that the connector has copied or watches, or pgx's own rows.

// connOfRows returns the result of pgx.Rows.Conn. Rows of the pool itself give the program no time in which it may use that.
func (c *checkout) connOfRows() *pgx.Conn {
	if c.isAcquired || c.hasTx {
		c.unwrap()
	}
	return c.conn
}

// hitRows are a hit, and their own feed.
type hitRows struct {
	rows
	ctx      context.Context
	checkout *checkout
	hit      *connector.Hit

	isTypeMapPooled bool
	values          [][]byte
	bytes           []byte // of the values
}

// defaultTypeMaps serve hits without a connection. A map is not safe for concurrent use.
var defaultTypeMaps = sync.Pool{New: func() any { return pgtype.NewMap() }}

func (c *checkout) openHit(ctx context.Context, hit *connector.Hit) pgx.Rows {
	columns := hit.Columns()
	h := &hitRows{ctx: ctx, checkout: c, hit: hit, isTypeMapPooled: c.acquired == nil, values: make([][]byte, len(columns))}
	h.feed, h.fields = (*hitFeed)(h), make([]pgconn.FieldDescription, len(columns))
	for i := range columns {
		h.fields[i] = fieldOf(&columns[i])
	}
	if h.isTypeMapPooled {
		h.types = defaultTypeMaps.Get().(*pgtype.Map)
	} else {
		h.types = c.conn.TypeMap()
	}
	c.open = &h.rows
	return &h.rows
}

func (r *rows) abandon() { r.Close() }

type hitFeed hitRows

// next copies the values, because other callers share them, and pgx lets a program change its raw values.
func (h *hitFeed) next() ([][]byte, bool) {
	shared, ok := h.hit.NextShared()
	if !ok {
		return nil, false
	}
	size := 0
	for i, value := range shared {
		h.values[i], _ = value.([]byte)
		size += len(h.values[i])
	}
	if h.bytes == nil || cap(h.bytes) < size {
		h.bytes = make([]byte, 0, size+size/4)
	}
	bytes := h.bytes
	for i, value := range h.values {
		if value != nil {
			bytes = append(bytes, value...)
			h.values[i] = bytes[len(bytes)-len(value) : len(bytes) : len(bytes)]
		}
	}
	return h.values, true
}

func (h *hitFeed) close(scanErr error) error {
	if h.isTypeMapPooled {
		defaultTypeMaps.Put(h.types)
		h.types, h.isTypeMapPooled = nil, false
	}
	h.checkout.closedResult()
	return scanErr
}

func (h *hitFeed) CommandTag() pgconn.CommandTag {
	return pgconn.NewCommandTag("SELECT " + strconv.Itoa(h.hit.Len()))
}

// TypeMap returns the map of types that decodes the hit. It leaves the map to the program, which may keep or change it.
func (h *hitFeed) TypeMap() *pgtype.Map {
	h.isTypeMapPooled = false
	if h.types == nil {
		h.types = pgtype.NewMap()
	}
	return h.types
}

// Conn returns the connection of the rows, and acquires one if the hit has needed none. The result is nil if that fails.
func (h *hitFeed) Conn() *pgx.Conn {
	c := h.checkout
	if c.acquired != nil {
		return c.connOfRows()
	}
	if _, err := c.Lend(h.ctx); err != nil {
		return nil
	}
	if h.isClosed {
		c.release()
	}
	return c.conn
}

// copiedRows are the feed of a load, or of a statement with effects.
type copiedRows struct {
	checkout *checkout
	source   connector.Rows
	sent     pgx.Rows
	copied   []driver.Value
	values   [][]byte
}

func (c *checkout) openCopy(source connector.Rows, sent *sentRows) pgx.Rows {
	width := len(sent.fields)
	copied := &copiedRows{checkout: c, source: source, sent: sent.rows, copied: make([]driver.Value, width), values: make([][]byte, width)}
	r := &rows{feed: copied, fields: sent.fields, types: c.conn.TypeMap()}
	c.open = r
	return r
}

func (r *copiedRows) CommandTag() pgconn.CommandTag { return r.sent.CommandTag() }
func (r *copiedRows) Conn() *pgx.Conn               { return r.checkout.connOfRows() }
func (r *copiedRows) TypeMap() *pgtype.Map          { return r.sent.TypeMap() }

func (r *copiedRows) next() ([][]byte, bool) {
	if r.source.Next(r.copied) != nil { // Close returns an error too
		return nil, false
	}
	for i, value := range r.copied {
		r.values[i], _ = value.([]byte)
	}
	return r.values, true
}

// close waits for the barrier of a write.
func (r *copiedRows) close(scanErr error) error {
	defer r.checkout.closedResult()
	return cmp.Or(scanErr, r.source.Close())
}

// passedRows are pgx's own rows, whose first one has been read already.
type passedRows struct {
	pgx.Rows
	checkout *checkout
	sent     *sentRows
	isClosed bool
}

func (c *checkout) openPassed(sent *sentRows) pgx.Rows {
	r := &passedRows{Rows: sent.rows, checkout: c, sent: sent}
	c.open = r
	return r
}

func (r *passedRows) FieldDescriptions() []pgconn.FieldDescription { return r.sent.fields }
func (r *passedRows) Conn() *pgx.Conn                              { return r.checkout.connOfRows() }
func (r *passedRows) abandon()                                     { r.Close() }

func (r *passedRows) Close() {
	if !r.isClosed {
		r.isClosed = true
		defer r.checkout.closedResult()
		_ = r.sent.Close() // Err returns that
	}
}

func (r *passedRows) Err() error {
	if !r.isClosed {
		return nil
	}
	return r.Rows.Err()
}

func (r *passedRows) Next() bool {
	ok := r.sent.advance()
	if !ok {
		r.Close()
	}
	return ok
}

func (r *passedRows) Scan(into ...any) error {
	err := r.Rows.Scan(into...)
	if err != nil {
		r.Close()
	}
	return err
}

func (r *passedRows) Values() ([]any, error) {
	values, err := r.Rows.Values()
	if err != nil {
		r.Close()
	}
	return values, err
}
