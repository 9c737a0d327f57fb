package mapping

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/protocol"
)

// Source is an entry of a rule's from: it makes the rule's keys, or a tag of their values, from the rows of one table.
type Source struct {
	Rule     *Rule
	Table    string
	Tag      string   // its pattern; empty for keys
	Flush    bool     // each change flushes the rule
	Columns  []Column // whose values AppendNames needs
	Prefixes []string // cover all keys of the rule, with the namespace

	namespace string
	literals  []string // around the columns
	kind      string   // empty if the key cannot be a typed cache's
	inTenant  int      // so many of the first columns are in the tenant's name
}

// Column is the column behind a placeholder.
type Column struct {
	Name string
	Type string // of the placeholder
}

// String returns everything that decides which keys a row invalidates. The cluster stores a hash of it, so it is a stored format.
func (s *Source) String() string {
	text := fmt.Sprintf("%q %q %q", s.Rule.Key, s.Table, s.Tag)
	for _, c := range s.Columns {
		text += fmt.Sprintf(" %q", c.Name)
	}
	if s.Flush {
		text += " flush"
	}
	if s.Rule.Normalized {
		text += " normalized"
	}
	return text
}

// ErrNoColumn returns the error for a column that the table lacks.
func (s *Source) ErrNoColumn(c Column) error {
	return fmt.Errorf(`%s: the table %s has no column %s: name the column in from, as in { table = "address", id = "account_id" }, or add a tag or flush = true`, s.Rule.Key, s.Table, c.Name)
}

// Flushing returns the entry as if it had flush = true.
func (s *Source) Flushing() *Source {
	flushing := *s
	flushing.Flush, flushing.Columns = true, nil
	return &flushing
}

// ErrNoFrom is for a mapping that has nothing to follow.
var ErrNoFrom = errors.New("no rule says where its values come from: add from = [{ table = \"product\" }], which `leasectl follow explain MAPPING` prints for each rule")

// Sources returns the entries of all rules. Their mistakes do not concern verify.
func (m *Mapping) Sources() (all []*Source, err error) {
	if len(m.Namespace) > protocol.MaxKey-keyformat.MaxKey || !isSpelledPlainly(m.Namespace+"k") {
		return nil, errors.New("the namespace must have at most 32 bytes, and no spaces or invisible characters")
	}
	for i, r := range m.Rules {
		var entries []map[string]any
		if text, err := json.Marshal(r.From); err != nil || json.Unmarshal(text, &entries) != nil || r.From != nil && len(entries) == 0 {
			return nil, m.wrong(i, errors.New(`write from as a list of tables: from = [{ table = "product" }]`))
		}
		for _, entry := range entries {
			s, err := r.newSource(m.Namespace, entry)
			if err != nil {
				return nil, m.wrong(i, err)
			}
			if len(m.Tables) > 0 && slices.ContainsFunc(s.Prefixes, m.touchesMarkers) {
				return nil, m.wrong(i, fmt.Errorf("with tables, the keys that begin with %s or %s belong to cached queries: give the rule another prefix", sqldeps.Prefix, sqldeps.WaitPrefix))
			}
			all = append(all, s)
		}
	}
	if len(all)+len(m.Tables) == 0 {
		return nil, ErrNoFrom
	}
	return all, nil
}

func (m *Mapping) touchesMarkers(prefix string) bool {
	return slices.ContainsFunc([]string{sqldeps.Prefix, sqldeps.WaitPrefix}, func(own string) bool {
		return strings.HasPrefix(prefix, m.Namespace+own) || strings.HasPrefix(m.Namespace+own, prefix)
	})
}

// isSpelledPlainly reports whether a program could have a key. None has one that was pasted with an invisible space, for example.
func isSpelledPlainly(key string) bool {
	isInvisible := func(r rune) bool { // joiners belong to words, as in Persian
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) && !unicode.Is(unicode.Join_Control, r)
	}
	return protocol.PlainKey([]byte(key)) && !strings.ContainsFunc(key, isInvisible)
}

// typedKey finds the kind and the tenant in the pattern of a typed cache's key.
var typedKey = regexp.MustCompile(`^([^:@{]+)(?:@((?:\{[^}]*\}|[^:{])*))?:`)

func (r *Rule) newSource(namespace string, fields map[string]any) (*Source, error) {
	entry, flush := make(map[string]string), false
	for name, value := range fields {
		if is, ok := value.(bool); ok && name == "flush" { // as a text, it names the column of a placeholder
			flush = is
		} else if ok && (name == "trust" || name == "normalized") {
			return nil, fmt.Errorf("%s is for a whole rule: put it on a line of its own, beside key", name)
		} else if entry[name], ok = value.(string); !ok {
			return nil, fmt.Errorf("%s in from must be a text in quotes; only flush is true or false", name)
		}
	}
	s := &Source{Rule: r, Table: entry["table"], Tag: entry["tag"], Flush: flush, namespace: namespace, literals: placeholder.Split(r.Key, -1)}
	switch {
	case s.Table == "":
		return nil, errors.New("each entry of from needs a table")
	case s.literals[0] == "":
		return nil, errors.New(`a followed key needs a prefix before its first placeholder, as in "product:{id}"`)
	case !isSpelledPlainly(namespace + strings.Join(s.literals, "")), strings.ContainsAny(strings.Join(s.literals, ""), "{}"):
		return nil, errors.New("the key is too long, or has a space, an invisible character or a malformed placeholder: `leasectl keys` shows how keys are spelled")
	}
	delete(entry, "table")
	delete(entry, "tag")
	pattern, tenant := r.Key, ""
	s.Prefixes = []string{namespace + s.literals[0]}
	if typed := typedKey.FindStringSubmatch(r.Key); typed != nil {
		s.kind, tenant, s.inTenant = typed[1], typed[2], len(placeholder.FindAllString(typed[2], -1))
		if hashed := namespace + keyformat.HashedPrefix(s.kind); !strings.HasPrefix(hashed, s.Prefixes[0]) { // long keys are hashed, and then begin otherwise
			s.Prefixes = append(s.Prefixes, hashed)
		}
	}
	if flush && (s.Tag != "" || len(entry) > 0) {
		return nil, fmt.Errorf("the entry for %s has flush = true, so it takes neither a tag nor columns", s.Table)
	} else if flush {
		return s, nil
	}
	if s.Tag != "" {
		pattern = tenant + endOfTenant + s.Tag
		s.literals = placeholder.Split(pattern, -1)
		if _, err := newPattern("", s.Tag); err != nil {
			return nil, err
		} else if strings.ContainsAny(placeholder.ReplaceAllString(s.Tag, ""), "{}") {
			return nil, fmt.Errorf("the tag %s has a malformed placeholder", s.Tag)
		}
	}
	unused := maps.Clone(entry)
	for _, m := range placeholder.FindAllStringSubmatch(pattern, -1) {
		s.Columns = append(s.Columns, Column{cmp.Or(entry[m[1]], m[1]), m[2]})
		delete(unused, m[1])
	}
	if len(unused) > 0 {
		return nil, fmt.Errorf("the entry for %s names a column for {%s}, but there is no such placeholder", s.Table, slices.Min(slices.Collect(maps.Keys(unused))))
	}
	return s, nil
}

// appendNames appends the keys or the tag for one spelling of a row.
func (s Typed) appendNames(names []string, row [][]byte) []string {
	if s.Tag != "" {
		return s.appendTag(names, row)
	}
	names = s.appendKey(names, row, "")
	for i := s.inTenant; i < len(row); i++ {
		if !s.mayBeNullableUUID(i) && bytes.Contains(row[i], []byte(keyformat.FieldSeparator)) {
			return s.appendKey(names, row, keyformat.FieldSeparator) // the mapping does not say whether the id is a struct
		}
	}
	return names
}

func (s Typed) appendKey(keys []string, row [][]byte, separators string) []string {
	var room [protocol.MaxKey]byte
	key := append(append(room[:0], s.namespace...), s.literals[0]...)
	for i, text := range row {
		switch {
		case text == nil && (i < s.inTenant || !strings.Contains(s.Rule.Key, keyformat.FieldSeparator)):
			return keys
		case text == nil:
			key = append(key, keyformat.Nil...)
		case s.Columns[i].Type != "", s.mayBeNullableUUID(i):
			key = s.Columns[i].append(key, text)
		case i < s.inTenant:
			key = keyformat.Escape(key, string(text), keyformat.KindSeparators)
		default:
			key = keyformat.Escape(key, string(text), separators)
		}
		key = append(key, s.literals[i+1]...)
	}
	if bare := key[len(s.namespace):]; len(bare) > keyformat.MaxKey && s.kind != "" {
		keys = append(keys, s.namespace+keyformat.Key(s.kind, bare))
	}
	if len(key) > protocol.MaxKey/4*3 && !protocol.WordKey(key) { // no request can name it, even in base64
		return keys
	}
	return append(keys, string(key))
}

// endOfTenant stands between a tenant and its tag. No text of PostgreSQL contains it.
const endOfTenant = "\x00"

// appendTag appends the tag that a row invalidates. It also appends the spelling of a program without typed caches, if that differs.
func (s *Source) appendTag(tags []string, row [][]byte) []string {
	both := []byte(s.literals[0])
	for i, text := range row {
		if text == nil {
			return tags
		}
		both = append(s.Columns[i].append(both, text), s.literals[i+1]...)
	}
	tenant, tag, _ := strings.Cut(string(both), endOfTenant)
	if tag == "" {
		return tags
	}
	typed, plain := s.namespace+keyformat.Tag(tag, tenant), s.namespace+tag
	if tenant == "" && plain != typed && len(plain) <= protocol.MaxTag && protocol.PlainKey([]byte(plain)) {
		tags = append(tags, plain)
	}
	return append(tags, typed)
}

// append appends the text of a column without escapes.
func (c Column) append(dst, text []byte) []byte {
	if c.Type == "hex" { // of a bytea or a uuid
		text = bytes.ReplaceAll(bytes.TrimPrefix(text, []byte(`\x`)), []byte("-"), nil)
	}
	return append(dst, text...)
}
