package pgxcache

import (
	"encoding/binary"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// metaSize is the length of a column's Meta. It is stored in the cache, and has the layout of a field in
// PostgreSQL's RowDescription message, without the name.
const metaSize = 18

// columnOf converts pgx's description of a field into the form that is cached with the rows.
func columnOf(field pgconn.FieldDescription) connector.Column {
	order := binary.BigEndian
	meta := order.AppendUint32(make([]byte, 0, metaSize), field.TableOID)
	meta = order.AppendUint16(meta, field.TableAttributeNumber)
	meta = order.AppendUint32(meta, field.DataTypeOID)
	meta = order.AppendUint16(meta, uint16(field.DataTypeSize))
	meta = order.AppendUint32(meta, uint32(field.TypeModifier))
	meta = order.AppendUint16(meta, uint16(field.Format))
	return connector.Column{Name: field.Name, Meta: string(meta)}
}

// fieldOf is the inverse of columnOf.
func fieldOf(column *connector.Column) pgconn.FieldDescription {
	var meta [metaSize]byte
	copy(meta[:], column.Meta)
	order := binary.BigEndian
	return pgconn.FieldDescription{
		Name:                 column.Name,
		TableOID:             order.Uint32(meta[0:]),
		TableAttributeNumber: order.Uint16(meta[4:]),
		DataTypeOID:          order.Uint32(meta[6:]),
		DataTypeSize:         int16(order.Uint16(meta[10:])),
		TypeModifier:         int32(order.Uint32(meta[12:])),
		Format:               int16(order.Uint16(meta[16:])),
	}
}
