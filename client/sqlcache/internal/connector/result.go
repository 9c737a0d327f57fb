package connector

import (
	"bytes"
	"database/sql/driver"
	"io"
	"time"
)

// result is a decoded value. The client keeps it in its memory, so nobody changes it.
type result struct {
	columns []Column
	stored  string
	count   int            // of rows
	values  []driver.Value // row by row
	size    int
}

func newResult(stored string, all []Column, count int, values []driver.Value) *result {
	const own, perColumn, perValue = 96, 80, 16
	size := own + len(stored) + perColumn*len(all) + perValue*len(values)
	for _, value := range values {
		switch value := value.(type) {
		case int64, float64:
			size += 8
		case string:
			size += 24 + len(value)
		case []byte:
			size += 32 + len(value)
		case time.Time:
			size += 24
			if zone, _ := value.Zone(); value.Location() != time.UTC && value.Location().String() == zone { // a zone of its own
				size += 160
			}
		}
	}
	return &result{all, stored, count, values, size + size/8} // the allocator rounds up
}

func (r *result) Size() int                { return r.size }
func (r *result) Stored() (uint32, string) { return 0, r.stored }

// Hit is one caller's rows of a cached result.
type Hit struct {
	*result
	row int
}

// Len returns the number of all its rows.
func (h *Hit) Len() int { return h.count }

func (h *Hit) Columns() []Column { return h.columns }
func (h *Hit) Close() error      { return nil }

// NextShared returns the next row, which the caller must not change, or false after the last one.
func (h *Hit) NextShared() ([]driver.Value, bool) {
	if h.row == h.count {
		return nil, false
	}
	h.row++
	return h.values[(h.row-1)*len(h.columns):][:len(h.columns)], true
}

// Next gives the caller its own bytes.
func (h *Hit) Next(values []driver.Value) error {
	row, ok := h.NextShared()
	if !ok {
		return io.EOF
	}
	for i, value := range row {
		if shared, ok := value.([]byte); ok {
			value = bytes.Clone(shared)
		}
		values[i] = value
	}
	return nil
}
