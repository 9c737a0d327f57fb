package mysql

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// column says how the log's value becomes the text that package mapping takes.
type column struct {
	typ       string // for package mapping; empty if it makes no keys
	latin1    bool
	uuidSized bool // it is declared with the length of a uuid
	length    int  // of a BINARY, whose zeros at the end the log leaves out
}

// columnOf describes a column from its row of information_schema.columns.
func columnOf(row map[string]string, placeholder mapping.Column) (c column) {
	kind, charset, collation := row["data_type"], row["character_set_name"], row["collation_name"]
	size, _ := strconv.Atoi(row["character_maximum_length"]) // 0 for a type without one
	wantsUUID := placeholder.Type == "uuid"
	switch {
	case strings.Contains(row["extra"], "VIRTUAL"):
	case strings.HasPrefix(row["column_type"], "tinyint(1)") && placeholder.Type == "":
		c.typ = mapping.NumberOrBoolean
	case slices.Contains([]string{"tinyint", "smallint", "mediumint", "int", "bigint"}, kind):
		c.typ = "bigint"
	case kind == "date":
		c.typ = "date"
	case kind == "datetime", kind == "timestamp":
		c.typ = mapping.DateTime
	case kind == "uuid":
		c = column{typ: "uuid", uuidSized: true, length: 16}
	case kind == "binary", kind == "varbinary":
		c = column{typ: "text", uuidSized: size == 16 || size == 32 || size == 36}
		if kind == "binary" {
			c.length = size
		}
		if wantsUUID && !c.uuidSized && (kind == "binary" || size < 16) {
			return column{}
		}
	case !slices.Contains([]string{"char", "varchar", "tinytext", "text", "enum"}, kind), wantsUUID && size < 32:
	case slices.Contains([]string{"utf8mb4", "utf8mb3", "utf8", "ascii", "latin1"}, charset):
		c = column{typ: mapping.Caseless, latin1: charset == "latin1", uuidSized: size == 32 || size == 36}
		if wantsUUID || strings.HasSuffix(collation, "_0900_bin") || strings.HasSuffix(collation, "_nopad_bin") {
			c.typ = "text"
		} else if strings.HasSuffix(collation, "_bin") {
			c.typ = mapping.Padded
		}
	}
	if c.typ != "" && placeholder.Type == "hex" && slices.Contains([]string{"uuid", "binary", "varbinary"}, kind) {
		c.typ = "bytea"
	}
	if !placeholder.Takes(c.typ) {
		return column{}
	}
	return c
}

func (c column) spell(text []byte) []byte {
	text = append(text, make([]byte, max(0, c.length-len(text)))...)
	switch {
	case c.typ == "bytea":
		return hex.AppendEncode([]byte(`\x`), text)
	case c.typ == "uuid" && len(text) == 16:
		return mapping.FormatUUID(text)
	case c.latin1:
		return fromLatin1(text)
	}
	return text
}

// fromLatin1 converts as the server does: its latin1 is Windows-1252, whose five gaps stand for themselves.
func fromLatin1(text []byte) []byte {
	converted := make([]byte, 0, len(text))
	for _, b := range text {
		r := charmap.Windows1252.DecodeByte(b)
		if r == utf8.RuneError {
			r = rune(b)
		}
		converted = utf8.AppendRune(converted, r)
	}
	return converted
}
