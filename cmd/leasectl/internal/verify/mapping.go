package verify

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Mapping says which query gives the value of which keys.
type Mapping struct {
	Namespace string // the prefix of all its keys
	rules     []*rule
}

// rule is an entry of the mapping's file; docs/operate/verify.md has the fields.
type rule struct {
	Key       string
	Query     string
	Format    string
	Version   *uint16
	OmitEmpty bool
	JSONKeys  jsonKeys `toml:"json_keys"`
	Ignore    bool

	pattern *pattern
}

// ParseMapping reads a mapping in TOML.
func ParseMapping(text string) (*Mapping, error) {
	var file struct {
		Namespace string
		Rule      []*rule
	}
	meta, err := toml.Decode(text, &file)
	switch {
	case err != nil:
		return nil, err
	case len(meta.Undecoded()) > 0:
		return nil, fmt.Errorf("unknown setting %s", meta.Undecoded()[0])
	case len(file.Rule) == 0:
		return nil, errors.New("add a [[rule]] with a key and a query")
	}
	for i, r := range file.Rule {
		if err := r.compile(file.Namespace); err != nil {
			return nil, fmt.Errorf("rule %d (%s): %w", i+1, r.Key, err)
		}
	}
	return &Mapping{file.Namespace, file.Rule}, nil
}

// oneSelect keeps out statements that could end the read-only transaction.
var oneSelect = regexp.MustCompile(`(?i)^[\s(]*(SELECT|WITH)\b[^;]*$`)

func (r *rule) compile(namespace string) (err error) {
	if r.Key == "" {
		return errors.New(`give a key, such as "product:{id}"`)
	}
	if r.pattern, err = newPattern(namespace, r.Key); err != nil || r.Ignore {
		return err
	}
	if r.Format = cmp.Or(r.Format, formatRows); !slices.Contains([]string{formatRows, formatDocument, formatBytes}, r.Format) {
		return fmt.Errorf("unknown format %q: use rows, document or bytes", r.Format)
	}
	if !slices.Contains([]jsonKeys{keysUnknown, keysAll, keysSome}, r.JSONKeys) {
		return fmt.Errorf("unknown json_keys %q: use all or some", r.JSONKeys)
	}
	if r.Query = strings.TrimRight(r.Query, "; \t\r\n"); !oneSelect.MatchString(r.Query) {
		return errors.New("the query must be one SELECT, without a semicolon")
	}
	used := false
	replaceParameters(r.Query, func(name string) string {
		if used = true; !slices.Contains(r.pattern.names, name) {
			err = fmt.Errorf("the query has {%s}, but the key does not", name)
		}
		return ""
	})
	if !used && len(r.pattern.names) > 0 {
		return fmt.Errorf("the query uses no part of the key: write {%s}, without quotes", r.pattern.names[0])
	}
	return err
}

var literalOrPlaceholder = regexp.MustCompile(`'[^']*'|--.*|` + placeholder.String())

// replaceParameters replaces the placeholders of a query. Braces in string literals, as of arrays and JSON paths, and in comments stay.
func replaceParameters(query string, marker func(name string) string) string {
	return literalOrPlaceholder.ReplaceAllStringFunc(query, func(s string) string {
		if s[0] != '{' {
			return s
		}
		return marker(placeholder.FindStringSubmatch(s)[1])
	})
}

// ruleOf returns the first rule that matches a key, or nil.
func (m *Mapping) ruleOf(key []byte) *rule {
	for _, r := range m.rules {
		if r.pattern.expr.Match(key) {
			return r
		}
	}
	return nil
}
