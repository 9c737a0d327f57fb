package mapping

import (
	"bytes"
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/keyformat"
)

// columnType says how a program spells the values of a type in a key.
type columnType struct {
	// expr matches these spellings; empty for any text.
	expr string
	// spell returns them for the text of a value, in ISO style and UTC. It is nil if the text is the only one.
	spell func(text []byte) [][]byte
	// normalize says what the program must do to its ids, if one value has further spellings.
	normalize string
}

const (
	integerExpr = `0|-?[1-9][0-9]*`
	hexExpr     = `(?:[0-9a-f]{2})*`
	textExpr    = `(?:%[0-9A-F]{2}|[^%])*`
	tenantExpr  = `(?:%[0-9A-F]{2}|[^%:])*`
	colon       = `\x3A` // in a tenant's name it is escaped
	dateExpr    = `\d{4}-\d\d-\d\d`
)

var instant = columnType{
	dateExpr + `T\d\d` + colon + `\d\d` + colon + `\d\d(?:\.\d{0,5}[1-9])?Z`, spellInstant,
	"as a time.Time in UTC, of whole microseconds; for an id of that type, pass cache.Normalize(time.Time.UTC)",
}

// columnTypes are those of PostgreSQL. The follower of MySQL takes the one that spells alike, or one of mysqlTypes.
var columnTypes = map[string]columnType{
	"smallint": {expr: integerExpr}, "integer": {expr: integerExpr}, "bigint": {expr: integerExpr},
	"text": {}, "character varying": {},
	"uuid":    {expr: uuidExpr},
	"boolean": {expr: `true|false`, spell: spellBoolean},
	"date": {
		dateExpr + `(?:T00` + colon + `00` + colon + `00Z)?`, spellDate,
		"as a text such as 2024-02-29, or a time.Time at midnight in UTC",
	},
	"timestamp without time zone": instant, "timestamp with time zone": instant,
	"character": {
		"", func(text []byte) [][]byte { return [][]byte{bytes.TrimRight(text, " "), text} },
		"without spaces at their end, or padded to the full length",
	},
	"citext": {
		`(?:%[0-9A-F]{2}|[^%\p{Lu}])*`, func(text []byte) [][]byte { return [][]byte{bytes.ToLower(text), text} },
		"in lower case, also in tenants, tags and fields; for an id that is a string, pass cache.Normalize(strings.ToLower)",
	},
}

// The types that only MySQL has, as messages name them.
const (
	NumberOrBoolean = "tinyint(1)"
	DateTime        = "a time without a zone"
	Padded          = "a text that ignores spaces at its end"
	Caseless        = "a text that ignores case"
)

var mysqlTypes = map[string]columnType{
	NumberOrBoolean: {expr: integerExpr + `|true|false`, spell: func(text []byte) [][]byte {
		return [][]byte{text, strconv.AppendBool(nil, string(text) != "0")}
	}},
	UUIDOrUnknown: {spell: spellUUID},
	DateTime:      {instant.expr, instant.spell, instant.normalize + "; its driver must send that in UTC, as it does without loc in the DSN"},
	Padded:        {"", columnTypes["character"].spell, "without spaces at their end"},
	Caseless: {
		columnTypes["citext"].expr, func(text []byte) [][]byte {
			return [][]byte{bytes.ToLower(bytes.TrimRight(text, " ")), bytes.ToLower(text), text}
		},
		"in lower case, without spaces at their end, and with the accents that the table has",
	},
}

func typeOf(name string) columnType {
	if base, ok := strings.CutSuffix(name, OrUUID); ok {
		return typeOf(base).orUUID()
	}
	if t, ok := columnTypes[name]; ok {
		return t
	}
	return mysqlTypes[name]
}

func spellBoolean(text []byte) [][]byte {
	if string(text) == "t" {
		return [][]byte{[]byte("true")}
	}
	return [][]byte{[]byte("false")}
}

// zeroDate is MySQL's, which its driver reads and writes as zeroTime.
const zeroDate, zeroTime = "0000-00-00", "0001-01-01T00:00:00Z"

func spellDate(text []byte) [][]byte {
	if string(text) == zeroDate {
		return [][]byte{text, []byte(zeroTime)}
	}
	return [][]byte{text, slices.Concat(text, []byte("T00:00:00Z"))}
}

// spellInstant returns the spellings of a timestamp in a key. It leaves infinity and the years before 1 as they are. A time.Time
// cannot name those.
func spellInstant(text []byte) [][]byte {
	if bytes.HasPrefix(text, []byte(zeroDate)) {
		return [][]byte{text, []byte(zeroTime)}
	}
	t, err := time.Parse(time.DateTime, strings.TrimSuffix(string(text), "+00"))
	if err != nil {
		return [][]byte{text}
	}
	return [][]byte{t.AppendFormat(nil, time.RFC3339Nano)}
}

// Fits returns the types of PostgreSQL that the column may have.
func (c Column) Fits() []string {
	switch c.Type {
	case "int":
		return []string{"smallint", "integer", "bigint"}
	case "hex":
		return []string{"bytea", "uuid"}
	case "uuid":
		return []string{"uuid", "bytea", "text", "character varying", "character", "citext"}
	}
	return slices.Sorted(maps.Keys(columnTypes))
}

// Takes reports whether the column may have a type.
func (c Column) Takes(typ string) bool {
	_, ofMySQL := mysqlTypes[typ]
	return slices.Contains(c.Fits(), typ) || ofMySQL && c.TakesAny()
}

// TakesAny reports whether the placeholder leaves the type to the column.
func (c Column) TakesAny() bool { return c.Type == "" || c.Type == "raw" }

// Typed is a Source with the types of its Columns.
type Typed struct {
	*Source
	Types []string
}

func (s Typed) typeOf(column int) columnType {
	if s.Columns[column].Type == "uuid" {
		return columnType{expr: usualUUIDExpr, spell: spellUUID}
	}
	return typeOf(s.Types[column])
}

// Normalize says how a program must spell the values of a column in its ids. It is empty if the program need not care.
func (s Typed) Normalize(column int) string { return s.typeOf(column).normalize }

// AppendSpellings appends the keys or the tags of a row, for each way in which a program may spell its values. The row has the text
// of each of Columns, and nil for NULL. It changes the row meanwhile.
func (s Typed) AppendSpellings(names []string, row [][]byte) []string {
	return s.appendFrom(names, row, 0)
}

func (s Typed) appendFrom(names []string, row [][]byte, from int) []string {
	for i := from; i < len(row); i++ {
		if text, spell := row[i], s.typeOf(i).spell; text != nil && spell != nil || s.mayBeNullableUUID(i) {
			spellings := [][]byte{text}
			if text != nil && spell != nil {
				spellings = spell(text)
			}
			if s.mayBeNullableUUID(i) {
				spellings = append(spellings, spellNullableUUID(text)...)
			}
			for _, row[i] = range spellings {
				names = s.appendFrom(names, row, i+1)
			}
			row[i] = text
			return names
		}
	}
	return s.appendNames(names, row)
}

// KeyPattern returns a regular expression that matches each key that a change of this source's table can invalidate. The keys
// begin with the mapping's namespace.
func (s Typed) KeyPattern() string {
	literals := placeholder.Split(s.Rule.Key, -1)
	expr := regexp.QuoteMeta(s.namespace + literals[0])
	for i, m := range placeholder.FindAllStringSubmatch(s.Rule.Key, -1) {
		part := partTypes[m[2]].expr
		if s.NamesKeys() { // the other entries reach any key of the rule
			part = s.columnExpr(i)
		}
		if s.mayBeNullableUUID(i) || !s.NamesKeys() && s.kind != "" && (m[2] == "uuid" || m[2] == "hex") {
			part += "|" + nullableUUIDExpr
		}
		if strings.Contains(s.Rule.Key, keyformat.FieldSeparator) {
			part += "|" + keyformat.Nil
		}
		expr += "(?:" + part + ")" + regexp.QuoteMeta(literals[i+1])
	}
	return expr + hashedExpr(s.namespace, s.Rule.Key)
}

// NamesKeys reports whether the source makes keys from the columns of a row.
func (s *Source) NamesKeys() bool { return s.Tag == "" && !s.Flush }

func (s Typed) columnExpr(i int) string {
	switch expr := s.typeOf(i).expr; {
	case s.Columns[i].Type == "hex":
		return hexExpr
	case s.Columns[i].Type != "": // it is not escaped
		return cmp.Or(expr, `.*`)
	case i < s.inTenant:
		return cmp.Or(strings.ReplaceAll(expr, colon, "%3A"), tenantExpr)
	default:
		return cmp.Or(expr, textExpr)
	}
}

// hashedExpr returns the alternative for the long keys of a typed cache, if the pattern is one's.
func hashedExpr(namespace, pattern string) string {
	if typed := typedKey.FindStringSubmatch(pattern); typed != nil {
		return "|" + regexp.QuoteMeta(namespace+keyformat.HashedPrefix(typed[1])) + `[0-9a-f]{64}`
	}
	return ""
}

// KeyPattern returns a regular expression for the keys of a rule in its namespace.
func (r *Rule) KeyPattern(namespace string) string {
	return strings.TrimSuffix(strings.TrimPrefix(r.pattern.expr.String(), `(?s)^`), `$`) + hashedExpr(namespace, r.Key)
}
