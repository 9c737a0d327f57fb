package mapping

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/internal/keyformat"
)

// placeholder is {name} or {name:type}.
var placeholder = regexp.MustCompile(`\{([A-Za-z_]\w*)(?::(\w+))?\}`)

// partType says what a placeholder matches, and turns that into a parameter of a query.
type partType struct {
	expr   string
	parse  func(string) (any, error)
	sample any // to try a query. NULL fits every column, but not every LIMIT
}

var partTypes = map[string]partType{
	"":     {`.*?`, func(s string) (any, error) { return keyformat.Unescape(s) }, nil},
	"raw":  {`.*?`, func(s string) (any, error) { return s, nil }, nil},
	"int":  {`-?[0-9]+`, func(s string) (any, error) { return strconv.ParseInt(s, 10, 64) }, int64(1)},
	"hex":  {`(?:[0-9a-fA-F]{2})+`, func(s string) (any, error) { return hex.DecodeString(s) }, nil},
	"uuid": {usualUUIDExpr, func(s string) (any, error) { return string(FormatUUID(parseUUID([]byte(s)))), nil }, nil},
}

// pattern takes keys apart.
type pattern struct {
	expr  *regexp.Regexp
	names []string
	types []partType
}

func newPattern(namespace, text string) (*pattern, error) {
	literals := placeholder.Split(text, -1)
	p := &pattern{}
	expr := `(?s)^` + regexp.QuoteMeta(namespace+literals[0])
	for i, m := range placeholder.FindAllStringSubmatch(text, -1) {
		kind, known := partTypes[m[2]]
		switch {
		case !known:
			return nil, fmt.Errorf("%s has an unknown type: use int, uuid, hex, raw or none", m[0])
		case slices.Contains(p.names, m[1]):
			return nil, fmt.Errorf("{%s} is in the key twice", m[1])
		case i > 0 && literals[i] == "":
			return nil, fmt.Errorf("%s needs a separator before it", m[0])
		}
		p.names, p.types = append(p.names, m[1]), append(p.types, kind)
		if m[2] != "int" && typedKey.MatchString(text) {
			kind.expr = nullableUUIDExpr + "|" + kind.expr
		}
		expr += "(" + kind.expr + ")" + regexp.QuoteMeta(literals[i+1])
	}
	var err error
	p.expr, err = regexp.Compile(expr + "$")
	return p, err
}

// Samples returns a parameter for each placeholder, to try a query without a key.
func (r *Rule) Samples() map[string]any {
	p, parts := r.pattern, make(map[string]any)
	for i, name := range p.names {
		parts[name] = p.types[i].sample
	}
	return parts
}

// Parts returns the parameters in a key that matches, by name.
func (r *Rule) Parts(key []byte) (map[string]any, error) {
	p, parts := r.pattern, make(map[string]any)
	for i, text := range p.expr.FindSubmatch(key)[1:] {
		if string(text) == nullUUID {
			parts[p.names[i]] = nil
			continue
		}
		if nullableUUID.Match(text) {
			parts[p.names[i]] = string(FormatUUID(parseUUID(bytes.TrimSuffix(text, []byte(validSuffix)))))
			continue
		}
		part, err := p.types[i].parse(string(text))
		if err != nil {
			return nil, fmt.Errorf("{%s}: %w", p.names[i], err)
		}
		parts[p.names[i]] = part
	}
	return parts, nil
}

// Placeholders returns those of the key, each as the column of its own name.
func (r *Rule) Placeholders() (all []Column) {
	for _, m := range placeholder.FindAllStringSubmatch(r.Key, -1) {
		all = append(all, Column{m[1], m[2]})
	}
	return all
}
