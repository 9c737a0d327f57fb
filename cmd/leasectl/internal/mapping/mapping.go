// Package mapping reads the file that relates keys to rows. leasectl verify goes from a key to its query, and leasectl follow from a
// changed row to its keys.
package mapping

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/textfile"
	"github.com/leasecache/leasecache/internal/tomldepth"
)

// Mapping is a parsed file; docs/operate/verify.md and follow.md have the fields.
type Mapping struct {
	Namespace string   // the prefix of all its keys
	Tables    []string // names and patterns, for cached queries
	ByIndex   []string `toml:"by_index"` // those of them whose indexed columns get markers too
	Rules     []*Rule  `toml:"rule"`
}

// Rule describes one kind of key.
type Rule struct {
	Key        string
	Query      string
	Format     string
	Version    *uint16
	OmitEmpty  bool
	JSONKeys   string `toml:"json_keys"`
	Ignore     bool   // by verify
	Trust      bool   // an installation does not check From against Query
	Normalized bool   // on MySQL, the program names texts in lower case, and time stamps in UTC
	From       any    // see Sources

	pattern *pattern
}

// The formats of a rule.
const (
	FormatRows     = "rows"     // JSON: an object is a row, an array has rows, anything else is the only column
	FormatDocument = "document" // JSON, and so is the only column
	FormatBytes    = "bytes"    // the only column as it is
)

// badBytes replaces bytes that are not UTF-8. In a comment they do no harm.
const badBytes = "\uFFFD"

// Parse reads a mapping in TOML.
func Parse(file []byte) (*Mapping, error) {
	text, m := textfile.Decode(file), new(Mapping)
	valid := strings.ToValidUTF8(text, badBytes)
	meta, err := tomldepth.Decode(valid, m)
	if err != nil { // perhaps it was copied from a web page. In a file that parses, such spaces are inside strings
		m = new(Mapping)
		if meta, err = tomldepth.Decode(strings.ReplaceAll(valid, "\u00A0", " "), m); err != nil {
			return nil, fmt.Errorf("%w; %s", err, textfile.Hint)
		}
	}
	for _, key := range meta.Undecoded() {
		if len(key) == 2 && slices.Contains([]string{"tables", "by_index"}, strings.ToLower(key[1])) {
			return nil, fmt.Errorf("%s must stand above the first [[rule]]", key[1])
		}
		if len(key) < 3 || !strings.EqualFold(key[1], "from") {
			return nil, fmt.Errorf("unknown setting %s", key)
		}
	}
	if len(m.ByIndex) > 0 && len(m.Tables) == 0 {
		return nil, errors.New(`by_index is for cached queries: add tables = ["public.*"]`)
	}
	if len(m.Rules)+len(m.Tables) == 0 {
		return nil, errors.New(`add a [[rule]] with a key and a query, or tables = ["public.*"] for cached queries`)
	}
	if names := slices.Concat(m.Tables, m.ByIndex); slices.Contains(names, "") || valid != text && strings.Contains(fmt.Sprint(m.Namespace, names), badBytes) {
		return nil, errors.New(`each entry of tables and by_index needs a name or a pattern in UTF-8, such as "public.*"`)
	}
	for i, r := range m.Rules {
		if valid != text && strings.Contains(fmt.Sprint(m.Namespace, *r), badBytes) {
			return nil, m.wrong(i, errors.New("this is not valid UTF-8: save the file as UTF-8"))
		}
		if err := r.compile(m.Namespace); err != nil {
			return nil, m.wrong(i, err)
		}
	}
	return m, nil
}

func (m *Mapping) wrong(rule int, err error) error {
	return fmt.Errorf("rule %d (%s): %w", rule+1, m.Rules[rule].Key, err)
}

var errNoQuery = errors.New(`the query is missing: add query = "SELECT …", or ignore = true`)

// CheckQueries returns an error if a rule is good only for following.
func (m *Mapping) CheckQueries() error {
	if len(m.Rules) == 0 {
		return errors.New("add a [[rule]] with a key and a query")
	}
	if i := slices.IndexFunc(m.Rules, func(r *Rule) bool { return r.Query == "" && !r.Ignore }); i >= 0 {
		return m.wrong(i, errNoQuery)
	}
	return nil
}

// oneSelect keeps out statements that could end the read-only transaction.
var oneSelect = regexp.MustCompile(`(?i)^[\s(]*(SELECT|WITH)\b[^;]*$`)

func (r *Rule) compile(namespace string) (err error) {
	if r.Key == "" {
		return errors.New(`give a key, such as "product:{id}"`)
	}
	if r.pattern, err = newPattern(namespace, r.Key); err != nil || r.Ignore {
		return err
	}
	r.Format = cmp.Or(r.Format, FormatRows)
	if !slices.Contains([]string{FormatRows, FormatDocument, FormatBytes}, r.Format) {
		return fmt.Errorf("unknown format %q: use rows, document or bytes", r.Format)
	}
	if !slices.Contains([]string{"", "all", "some"}, r.JSONKeys) {
		return fmt.Errorf("unknown json_keys %q: use all or some", r.JSONKeys)
	}
	switch r.Query = strings.TrimRight(r.Query, "; \t\r\n"); {
	case r.Query == "" && r.From != nil:
		return nil
	case r.Query == "":
		return errNoQuery
	case !oneSelect.MatchString(r.Query):
		return errors.New("the query must be one SELECT, without a semicolon")
	}
	used := false
	r.SQL(func(name string) string {
		used = true
		if !slices.Contains(r.pattern.names, name) {
			err = fmt.Errorf("the query has {%s}, but the key does not", name)
		}
		return ""
	})
	if !used && len(r.pattern.names) > 0 {
		return fmt.Errorf("the query uses no part of the key: write {%s}, without quotes", r.pattern.names[0])
	}
	return err
}

// HasQuery reports whether the rule has one SELECT. With Ignore, its query may be anything.
func (r *Rule) HasQuery() bool { return oneSelect.MatchString(strings.TrimRight(r.Query, "; \t\r\n")) }

// RuleFor returns a rule whose key has the placeholders of a query, or nil if that has none.
func RuleFor(query string) (*Rule, error) {
	r, names := &Rule{Query: query}, []string{}
	r.SQL(func(name string) string {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		return ""
	})
	if len(names) == 0 {
		return nil, nil
	}
	r.Key = "key:{" + strings.Join(names, "},{") + "}"
	return r, r.compile("")
}

var literalOrPlaceholder = regexp.MustCompile(`'[^']*'|--.*|/\*(?s:[^!].*?)??\*/|` + placeholder.String())

// SQL returns the query with a marker for each placeholder. Braces in string literals, as of arrays and JSON paths, and in comments stay.
func (r *Rule) SQL(marker func(name string) string) string {
	return literalOrPlaceholder.ReplaceAllStringFunc(r.Query, func(s string) string {
		if s[0] != '{' {
			return s
		}
		return marker(placeholder.FindStringSubmatch(s)[1])
	})
}

// RuleOf returns the first rule that matches a key, or nil.
func (m *Mapping) RuleOf(key []byte) *Rule {
	for _, r := range m.Rules {
		if r.pattern.expr.Match(key) {
			return r
		}
	}
	return nil
}
