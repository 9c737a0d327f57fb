package verify

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
)

// kind is a group of column types that programs read in the same ways.
type kind int

const (
	kindText   kind = iota // also enums, and every type without a kind of its own
	kindPadded             // CHAR(n)
	kindBytes
	kindJSON
	kindBool
	kindInteger
	kindDecimal
	kindDouble
	kindReal
	kindMoney
	kindInstant   // a timestamp with a time zone
	kindWallClock // a date, or a timestamp without a time zone
	kindClock     // a time of day, with or without an offset
	kindInterval
	kindUUID
	kindNetwork
	kindMAC
	kindBitString // PostgreSQL's BIT, as the digits 0 and 1
	kindBitField  // MySQL's BIT, as bytes
	kindSet
	kindGeometry
	kindArray
	kindRange
	kindMultirange
)

// cell is one column of one row, in a form that does not depend on the driver.
type cell struct {
	kind  kind
	text  string // the value; the bytes themselves for kindBytes and kindBitField
	null  bool
	inner string // PostgreSQL's name for the type of the elements or bounds, if the value has any
}

// postgresKinds is indexed by the driver's name for a type. That is the OID for types that the driver does not know.
var postgresKinds = map[string]kind{
	"BPCHAR": kindPadded, "BYTEA": kindBytes, "JSON": kindJSON, "JSONB": kindJSON, "BOOL": kindBool,
	"INT2": kindInteger, "INT4": kindInteger, "INT8": kindInteger, "OID": kindInteger, "XID": kindInteger, "CID": kindInteger,
	"NUMERIC": kindDecimal, "FLOAT8": kindDouble, "FLOAT4": kindReal, "MONEY": kindMoney,
	"TIMESTAMPTZ": kindInstant, "TIMESTAMP": kindWallClock, "DATE": kindWallClock, "TIME": kindClock, "TIMETZ": kindClock, "INTERVAL": kindInterval,
	"UUID": kindUUID, "INET": kindNetwork, "CIDR": kindNetwork, "MACADDR": kindMAC, "MACADDR8": kindMAC, "BIT": kindBitString, "VARBIT": kindBitString,
	"POINT": kindGeometry, "LINE": kindGeometry, "LSEG": kindGeometry, "BOX": kindGeometry, "PATH": kindGeometry, "POLYGON": kindGeometry, "CIRCLE": kindGeometry,
}

// postgresOIDs names the built-in types that some versions of the driver do not know.
var postgresOIDs = map[string]string{"774": "MACADDR8", "775": "_MACADDR8", "790": "MONEY", "791": "_MONEY", "1266": "TIMETZ", "1270": "_TIMETZ"}

// postgresBounds gives the type of a range's bounds, by the part of its name before RANGE or MULTIRANGE.
var postgresBounds = map[string]string{"INT4": "INT4", "INT8": "INT8", "NUM": "NUMERIC", "DATE": "DATE", "TS": "TIMESTAMP", "TSTZ": "TIMESTAMPTZ"}

// declaredKinds are the kinds of MySQL's and SQLite's types, for values that the driver returns as text or bytes.
var declaredKinds = map[string]kind{
	"CHAR": kindPadded, "JSON": kindJSON, "DECIMAL": kindDecimal, "NUMERIC": kindDecimal, "SET": kindSet, "BIT": kindBitField,
	"DATE": kindWallClock, "DATETIME": kindWallClock, "TIMESTAMP": kindWallClock, "TIME": kindClock, "UNSIGNED BIGINT": kindInteger,
	"BINARY": kindBytes, "VARBINARY": kindBytes, "TINYBLOB": kindBytes, "BLOB": kindBytes, "MEDIUMBLOB": kindBytes, "LONGBLOB": kindBytes,
	"GEOMETRY": kindBytes, "VECTOR": kindBytes,
}

// newCell converts what a driver returned for a column of a type.
func newCell(dialect database.Dialect, sqlType string, value any) cell {
	sqlType, _, _ = strings.Cut(strings.ToUpper(sqlType), "(") // SQLite returns the declaration, such as DECIMAL(8,2)
	c := cell{kind: declaredKinds[sqlType]}
	if dialect == database.Postgres {
		c = postgresType(sqlType)
	}
	switch v := value.(type) {
	case nil:
		c.null = true
	case bool:
		c.kind, c.text = kindBool, strconv.FormatBool(v)
	case int64, uint64:
		c.kind, c.text = kindInteger, fmt.Sprint(v)
	case float32:
		c.kind, c.text = kindReal, strconv.FormatFloat(float64(v), 'g', -1, 32)
	case float64:
		if c.kind == kindReal { // the driver has widened it
			c.text = strconv.FormatFloat(v, 'g', -1, 32)
		} else {
			c.kind, c.text = kindDouble, strconv.FormatFloat(v, 'g', -1, 64)
		}
	case time.Time:
		c.text = v.Format(time.RFC3339Nano)
		if c.kind != kindInstant {
			c.kind = kindWallClock
		}
	case []byte:
		c.text = string(v)
		if dialect == database.SQLite && c.kind != kindJSON { // any of its columns can hold a blob
			c.kind = kindBytes
		}
	default:
		c.text = fmt.Sprint(v)
	}
	return c
}

// postgresType returns a cell of a type, without a value.
func postgresType(name string) cell {
	if known, ok := postgresOIDs[name]; ok {
		name = known
	}
	if element, ok := strings.CutPrefix(name, "_"); ok {
		return cell{kind: kindArray, inner: element}
	}
	if prefix, ok := strings.CutSuffix(name, "MULTIRANGE"); ok {
		return cell{kind: kindMultirange, inner: postgresBounds[prefix]}
	}
	if prefix, ok := strings.CutSuffix(name, "RANGE"); ok {
		return cell{kind: kindRange, inner: postgresBounds[prefix]}
	}
	return cell{kind: postgresKinds[name]}
}

// part returns an element of an array or a bound of a range, given in PostgreSQL's text form.
func (c cell) part(text string) cell {
	p := postgresType(c.inner)
	p.text = text
	if digits, ok := strings.CutPrefix(text, `\x`); ok && p.kind == kindBytes {
		data, _ := hex.DecodeString(digits) // the server has encoded them
		p.text = string(data)
	}
	return p
}

// holdsList reports whether the value is a list of any kind.
func (c cell) holdsList() bool {
	if c.kind == kindArray || c.kind == kindMultirange || c.kind == kindSet {
		return true
	}
	if document, ok := parseJSON([]byte(c.text)); ok {
		return isList(document)
	}
	_, ok := parseArray(c.text)
	return ok
}

// object returns the keys and values of a JSON object or an hstore, and nil for any other value.
func (c cell) object() map[string]any {
	if document, ok := parseJSON([]byte(c.text)); ok {
		object, _ := document.(map[string]any)
		return object
	}
	return parseHstore(c.text)
}

// String returns the beginning of the value, for a report.
func (c cell) String() string {
	switch {
	case c.null:
		return "null"
	case !utf8.ValidString(c.text):
		return excerpt("0x" + hex.EncodeToString([]byte(c.text)))
	}
	switch c.kind {
	case kindJSON, kindBool, kindInteger, kindDecimal, kindDouble, kindReal:
		if value, ok := parseJSON([]byte(c.text)); ok {
			return excerpt(value)
		}
	}
	return excerpt(c.text)
}

// maxExcerpt is in characters.
const maxExcerpt = 60

// excerpt returns the beginning of a cached value as JSON.
func excerpt(value any) string {
	data, _ := json.Marshal(value) // it is text, or was parsed from JSON
	text := fmt.Sprintf("%.*s", maxExcerpt, data)
	if len(text) < len(data) {
		text += "…"
	}
	return text
}
