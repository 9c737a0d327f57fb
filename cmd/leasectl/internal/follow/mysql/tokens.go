package mysql

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// token is a piece of a statement.
type token struct {
	word string    // a word without quotes, in upper case, or a punctuation mark
	name tableName // what it means if it names a table
	// unsure is set if the server may read it or what follows it in another way, depending on its version, or on the character set and
	// the sql_mode of the writer.
	unsure bool
}

const (
	identifier = `[\w$[:^ascii:]]+|` + quotedName + `|"(?:[^"]|"")*"`
	// executedComment opens a comment that each supported server executes.
	executedComment = `/\*!(?:[34]\d{4}|50[0-6]\d\d)?\s`
)

var tokenPattern = regexp.MustCompile(`(?s)` + executedComment + `|/\*.*?\*/|(?:#|--[\x00-\x09\x0b-\x20\x7f])[^\n]*|--\n|'[^']*'|` +
	`(?:(` + identifier + `)\.)?(` + identifier + `)|\S`)

var (
	versionedComment = regexp.MustCompile(`^/\*M?!`)
	// ambiguousName also matches the prefix #mysql50#, which the server removes, and 1.0SELECT, which it takes for two tokens.
	ambiguousName = regexp.MustCompile(`[\\#[:^ascii:]]|^\d+\D`)
)

// tokenize splits a statement into tokens. It leaves out comments. schema is the default database.
func tokenize(text, schema string) (tokens []token) {
	executed := false // inside such a comment
	for {
		at := tokenPattern.FindStringSubmatchIndex(text)
		if at == nil {
			return tokens
		}
		whole, end := text[at[0]:at[1]], at[1]
		switch {
		case at[4] >= 0:
			tokens = append(tokens, nameToken(text[max(at[2], 0):max(at[3], 0)], text[at[4]:at[5]], schema))
		case executed && strings.HasPrefix(text[at[0]:], "*/"):
			executed, end = false, end+1
		case len(whole) == 1:
			tokens = append(tokens, token{word: whole, unsure: !strings.Contains("(),=@<>+-*/%!", whole)})
		case whole[0] == '\'':
			tokens = append(tokens, token{unsure: strings.HasSuffix(whole, `\'`)})
		case executed, versionedComment.MatchString(whole) && strings.HasSuffix(whole, "*/"):
			tokens = append(tokens, token{unsure: true})
		case versionedComment.MatchString(whole):
			executed = true
		}
		text = text[end:]
	}
}

func nameToken(qualifier, name, schema string) token {
	quoted := func(s string) bool { return strings.ContainsAny(s, "`\"") }
	bare := func(s string) string {
		if strings.HasPrefix(s, `"`) {
			return strings.ReplaceAll(s[1:len(s)-1], `""`, `"`)
		}
		return unquote(s)
	}
	t := token{name: tableName{cmp.Or(bare(qualifier), schema), bare(name)}}
	if qualifier == "" && !quoted(name) {
		t.word = strings.ToUpper(name)
	}
	// In TRUNCATE TABLE.`t`, MariaDB takes TABLE for a keyword.
	t.unsure = qualifier != "" && !quoted(qualifier) && quoted(name) || ambiguousName.MatchString(qualifier+name)
	return t
}

func (t token) is(words ...string) bool { return slices.Contains(words, t.word) }

// indexOf returns the place of the first of some words, or -1.
func indexOf(tokens []token, words ...string) int {
	return slices.IndexFunc(tokens, func(t token) bool { return t.is(words...) })
}

func sure(tokens []token) bool {
	return !slices.ContainsFunc(tokens, func(t token) bool { return t.unsure })
}
