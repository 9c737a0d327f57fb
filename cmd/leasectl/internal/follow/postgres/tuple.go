package postgres

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// The messages of rows are read here, in place. Package pglogrepl copies each value, which took a third of the follower's time.

// tuple has the values of a row. It is empty if a message has none.
type tuple []value

type value struct {
	kind byte
	text []byte
}

var errMalformed = errors.New("the server has sent a malformed change")

// parseChange parses an INSERT, UPDATE or DELETE without its first byte. The tuples refer to data.
func parseChange(data []byte, old, new *tuple) (oid uint32, err error) {
	*old, *new = (*old)[:0], (*new)[:0]
	if len(data) < 4 {
		return 0, errMalformed
	}
	for oid, data = binary.BigEndian.Uint32(data), data[4:]; len(data) > 0 && err == nil; {
		switch data[0] {
		case 'K', 'O':
			data, err = old.parse(data[1:])
		case 'N':
			data, err = new.parse(data[1:])
		default:
			err = errMalformed
		}
	}
	return oid, err
}

func (t *tuple) parse(data []byte) (rest []byte, _ error) {
	if len(data) < 2 {
		return nil, errMalformed
	}
	count, data := binary.BigEndian.Uint16(data), data[2:]
	for range count {
		if len(data) == 0 {
			return nil, errMalformed
		}
		v := value{kind: data[0]}
		data = data[1:]
		if v.kind != pglogrepl.TupleDataTypeNull && v.kind != pglogrepl.TupleDataTypeToast {
			if len(data) < 4 || uint64(binary.BigEndian.Uint32(data)) > uint64(len(data)-4) {
				return nil, errMalformed
			}
			end := 4 + binary.BigEndian.Uint32(data)
			v.text, data = data[4:end:end], data[end:]
		}
		*t = append(*t, v)
	}
	return data, nil
}

// row is a follow.Row.
type row struct {
	relation     *pglogrepl.RelationMessage
	values, old  tuple // old is empty for an INSERT
	loggedAsNull []string
	charset      charset
}

// Text implements follow.Row. Of the old row the log has only the replica identity, and the new row lacks large values that have not changed.
func (r *row) Text(column mapping.Column) (text []byte, logged bool) {
	const inIdentity = 1
	i := slices.IndexFunc(r.relation.Columns, func(c *pglogrepl.RelationMessageColumn) bool { return c.Name == column.Name })
	if i < 0 || i >= len(r.values) || len(r.old) > 0 && r.relation.Columns[i].Flags&inIdentity == 0 {
		return nil, false
	}
	v := r.values[i]
	if v.kind == pglogrepl.TupleDataTypeToast && i < len(r.old) {
		v = r.old[i]
	}
	if v.kind == pglogrepl.TupleDataTypeNull {
		return nil, !slices.Contains(r.loggedAsNull, column.Name)
	}
	return toUTF8(r.charset, v.text), v.kind == pglogrepl.TupleDataTypeText
}
