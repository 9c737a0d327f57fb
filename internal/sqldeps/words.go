package sqldeps

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// words are the names in a statement and its views. The functions that it calls are found among them, and not in its plan. EXPLAIN omits
// VALUES and LIMIT, and shows only the result of a call that is IMMUTABLE. Taking too many words for calls only refuses too much.
type words struct {
	Names     []string
	Calls     []string // the names before a parenthesis, or in (x).name
	Dotted    []string // the other names behind a dot: t.f means f(t), unless f is a column
	Types     []string // the names behind :: or AS, also with a schema
	Operators []string

	backslash bool // a plain literal has one, which is an escape without standard_conforming_strings
}

// impliedOperators are called by IN, BETWEEN, CASE, USING, ORDER BY and the like.
var impliedOperators = []string{"=", "<>", "<", "<=", ">", ">="}

var operatorsOfKeyword = map[string][]string{"like": {"~~", "!~~"}, "ilike": {"~~*", "!~~*"}, "similar": {"~", "!~"}}

// refusedKeywords need no parentheses to read the clock, the session, a catalog or the place of a row, or to write.
var refusedKeywords = strings.Fields(`current_date current_time current_timestamp localtime localtimestamp
	current_user current_role session_user system_user user current_schema current_catalog tablesample into`)

// refusedNames are those of system columns and types, which may also be quoted or qualified.
var refusedNames = strings.Fields(`ctid xmax cmin cmax regclass regtype regproc regprocedure regrole regnamespace aclitem`)

// add collects the words of a query, and returns the first reason to refuse it. A refused query still adds all its words, if it can be
// split into them.
func (w *words) add(text string) (refusal error) {
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return refuse(cureText, "it is not valid UTF-8")
	}
	all, err := tokenize(text)
	if err != nil {
		return err
	}
	at := func(i int) token {
		if i < 0 || i >= len(all) {
			return token{}
		}
		return all[i]
	}
	if first := at(0); !first.is("(") && (first.kind != plainName || !slices.Contains([]string{"select", "with", "values", "table"}, first.text)) {
		return refuse(cureWrite, "it is not a SELECT")
	}
	for i, t := range all {
		switch behindDot := at(i - 1).is("."); {
		case t.is(";") && i+1 < len(all):
			refusal = cmp.Or(refusal, refuse("run one statement at a time", "it has a second statement"))
		case t.kind == literal && at(i+1).kind == literal:
			refusal = cmp.Or(refusal, refuse(cureText, "it has a literal that is continued by another"))
		case t.kind == literal && readsClock(t.text):
			refusal = cmp.Or(refusal, refuse("pass it as an argument if it is a plain text; otherwise "+cureClock, "it has a literal such as 'now' or 'today', which may read the clock"))
		case t.kind == literal:
			w.backslash = w.backslash || strings.Contains(t.text, `\`)
		case t.kind == operator:
			w.Operators = append(w.Operators, t.text)
		case !t.isName():
		case t.kind == plainName && !behindDot && at(i-1) != as && slices.Contains(refusedKeywords, t.text), slices.Contains(refusedNames, t.text):
			refusal = cmp.Or(refusal, refuse(cureOfCall(t.text), "it uses %s", strings.ToUpper(t.text)))
		default:
			w.Names, w.Operators = append(w.Names, t.text), append(w.Operators, operatorsOfKeyword[t.text]...)
			before := at(i - 1)
			if behindDot {
				before = at(i - 3)
			}
			if before.is(":") || before == as {
				w.Types = append(w.Types, t.text)
			}
			if at(i+1).is("(") || behindDot && (at(i-2).is(")") || at(i-2).is("]") || at(i-2).kind == parameter) {
				w.Calls = append(w.Calls, t.text)
			} else if behindDot {
				w.Dotted = append(w.Dotted, t.text)
			}
		}
	}
	w.Operators = append(w.Operators, impliedOperators...)
	for _, list := range []*[]string{&w.Names, &w.Calls, &w.Dotted, &w.Types, &w.Operators} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	return refusal
}

type tokenKind uint8

const (
	punctuation tokenKind = iota + 1 // also digits
	plainName                        // in lower case
	quotedName                       // without its quotes
	literal                          // without its quotes
	operator
	parameter
)

type token struct {
	kind tokenKind
	text string
}

var as = token{plainName, "as"}

func (t token) is(text string) bool { return t.kind == punctuation && t.text == text }
func (t token) isName() bool        { return t.kind == plainName || t.kind == quotedName }
func (t token) isDigit() bool       { return t.kind == punctuation && "0" <= t.text && t.text <= "9" }

const (
	letter        = `A-Za-z_\x{80}-\x{10ffff}`
	operatorBytes = "+-*/<>=~!@#%^&|`?"
)

var (
	dollarQuoteAhead = regexp.MustCompile(`^\$(?:[` + letter + `][` + letter + `0-9]*)?\$`)
	parameterAhead   = regexp.MustCompile(`^\$[0-9]+`)
)

// plainEscapes cannot spell a word.
var plainEscapes = strings.NewReplacer(`\\`, "", `\n`, " ", `\r`, " ", `\t`, " ")

// tokenize splits SQL as the server does, and leaves out the comments. It refuses escapes that could spell any name or text.
func tokenize(text string) (all []token, _ error) {
	for text != "" {
		t, n, err := nextToken(text)
		if err != nil {
			return nil, err
		}
		text = text[n:]
		if t.kind != 0 {
			all = append(all, t)
		}
	}
	return all, nil
}

// WithoutComments removes the /* comments */ of a statement, in which tracers name each request.
func WithoutComments(text string) string {
	if !strings.Contains(text, "/*") {
		return text
	}
	return blank(text, func(_ token, source string) bool { return strings.HasPrefix(source, "/*") })
}

// blank replaces some tokens by a space. It returns a text that tokenize refuses as it is.
func blank(text string, chosen func(t token, source string) bool) string {
	var out strings.Builder
	for rest := text; rest != ""; {
		t, n, err := nextToken(rest)
		switch {
		case err != nil:
			return text
		case chosen(t, rest[:n]):
			out.WriteByte(' ')
		default:
			out.WriteString(rest[:n])
		}
		rest = rest[n:]
	}
	return out.String()
}

// nextToken returns the first token of a text, and its length. That of a space or a comment has no kind.
func nextToken(text string) (t token, n int, _ error) {
	n = 1
	switch name := nameAhead(text); {
	case strings.ContainsRune(" \t\n\r\f\v", rune(text[0])):
	case strings.HasPrefix(text, "--"):
		n = strings.IndexAny(text, "\n\r")
		if n < 0 {
			n = len(text)
		}
	case strings.HasPrefix(text, "/*"):
		n = commentLength(text)
	case text[0] == '"':
		t.kind = quotedName
		t.text, n = unquote(text)
	case text[0] == '\'':
		t.kind = literal
		t.text, n = unquote(text)
	case strings.EqualFold(name, "e") && strings.HasPrefix(text[1:], "'"):
		content, length := unquote(text[1:])
		t, n = (token{literal, plainEscapes.Replace(content)}), min(length, 1)+length
		if strings.Contains(t.text, `\`) {
			return t, 0, refuse(cureText, "it has a literal with escapes")
		}
	case strings.EqualFold(name, "u") && strings.HasPrefix(text[1:], "&"):
		return t, 0, refuse(cureText, "it has Unicode escapes")
	case name != "":
		t, n = token{plainName, strings.Map(lowerASCII, name)}, len(name)
	case text[0] == '$' && dollarQuoteAhead.MatchString(text):
		quote := dollarQuoteAhead.FindString(text)
		content, rest, closed := strings.Cut(text[len(quote):], quote)
		t, n = (token{literal, content}), len(text)-len(rest)
		if !closed {
			n = 0
		}
	case text[0] == '$' && parameterAhead.MatchString(text):
		t = token{parameter, parameterAhead.FindString(text)}
		n = len(t.text)
	case strings.IndexByte(operatorBytes, text[0]) >= 0:
		n = operatorLength(text)
		t = token{operator, text[:n]}
	default:
		t = token{punctuation, text[:1]}
	}
	if n == 0 {
		return t, 0, refuse("correct the statement", "a quote or a comment in it does not end")
	}
	return t, n, nil
}

func nameAhead(text string) string {
	for i := range len(text) {
		c := text[i]
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c >= utf8.RuneSelf
		if !isLetter && (i == 0 || c != '$' && (c < '0' || c > '9')) {
			return text[:i]
		}
	}
	return text
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

// unquote returns the content and the length of the quoted text at the beginning of s. The length is 0 if it does not end.
func unquote(s string) (content string, length int) {
	quote := s[:1]
	for end := 1; ; end++ {
		next := strings.Index(s[end:], quote)
		if next < 0 {
			return "", 0
		}
		end += next + 1
		if !strings.HasPrefix(s[end:], quote) {
			return strings.ReplaceAll(s[1:end-1], quote+quote, quote), end
		}
	}
}

// commentLength returns the length of the comment at the beginning of s. It returns 0 if the comment does not end. Comments nest.
func commentLength(s string) int {
	for i, depth := 0, 0; i+1 < len(s); i++ {
		switch s[i : i+2] {
		case "/*":
			depth, i = depth+1, i+1
		case "*/":
			depth, i = depth-1, i+1
			if depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// operatorLength ends an operator before a comment. One that has only the characters of standard SQL does not end in a sign, as in a=-1.
func operatorLength(s string) int {
	n := 1
	for n < len(s) && strings.IndexByte(operatorBytes, s[n]) >= 0 && !strings.HasPrefix(s[n:], "--") && !strings.HasPrefix(s[n:], "/*") {
		n++
	}
	if strings.ContainsAny(s[:n], "~!@#%^&|`?") {
		return n
	}
	return max(1, len(strings.TrimRight(s[:n], "+-")))
}
