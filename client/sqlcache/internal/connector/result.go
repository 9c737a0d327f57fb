package connector

import (
	"bytes"
	"database/sql/driver"
	"io"
	"time"
)

// result is a decoded value. The client keeps it in its memory, so nobody changes it.
type result struct {
	columns
	stored string
	count  int            // of rows
	values []driver.Value // row by row
	size   int
}

func newResult(stored string, all columns, count int, values []driver.Value) *result {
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

// cursor is one caller's rows of a result.
type cursor struct {
	*result
	singleSet
	row int
}

func (c *cursor) Close() error { return nil }

// Next gives the caller its own bytes.
func (c *cursor) Next(values []driver.Value) error {
	if c.row == c.count {
		return io.EOF
	}
	for i, value := range c.values[c.row*len(c.columns):][:len(c.columns)] {
		if shared, ok := value.([]byte); ok {
			value = bytes.Clone(shared)
		}
		values[i] = value
	}
	c.row++
	return nil
}
