package sqldeps

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Effects are what a text of SQL may do besides reading. When in doubt, it has them.
type Effects uint8

const (
	WritesRows Effects = 1 << iota
	ChangesCatalog
	ChangesSession
	DefinesFunctions // by its own words, so Functions must be read again
	TakesLock
	LocksRows    // only if it finds any
	LocksSession // with a lock that outlasts the transaction

	Locks = TakesLock | LocksRows
	// Anything is what a function of the program may do.
	Anything = WritesRows | ChangesCatalog | ChangesSession | TakesLock
)

// TxState says whether a connection is in a transaction.
type TxState uint8

const (
	Idle TxState = iota
	InTransaction
	MaybeInTransaction
)

// Text is what the words of one or more statements say, without a look at the catalog.
type Text struct {
	Effects Effects
	Single  bool   // it is one statement
	IsQuery bool   // it is one statement that only reads, unless a function does more
	Shape   string // of a query or a plain write: its text without comments, literals and the lengths of lists
	Table   string // of a query: the first name after FROM

	MayReadTable bool // it has the word FROM or TABLE
	TriesLock    bool // it selects only whether it has got an advisory lock
	SkipsLocked  bool // it locks only rows that are free, as a job queue does
	Fetches      bool // it moves a cursor

	Controls bool    // it begins or ends a transaction
	Leaves   TxState // the state after its success, if it does

	calls, names []string
}

// Size returns about its bytes in memory.
func (t *Text) Size() int { return 128 + len(t.Shape) + 32*(len(t.calls)+len(t.names)) }

// Classify finds the effects that the statements of any text may have.
func Classify(text string) *Text {
	t := new(Text)
	all, ok := tokenizeAny(text)
	if !ok {
		return &Text{Effects: Anything | DefinesFunctions | LocksSession, Controls: true, Leaves: MaybeInTransaction}
	}
	statements, isQuery := 0, false
	for rest := all; len(rest) > 0; {
		end := slices.IndexFunc(rest, func(t token) bool { return t.is(";") })
		if end < 0 {
			end = len(rest)
		}
		if end > 0 {
			statements, isQuery = statements+1, t.add(rest[:end])
		}
		rest = rest[min(end+1, len(rest)):]
	}
	if t.Controls && hasWord(all, "atomic") { // the END of a function's body looks like that of a transaction
		t.Leaves = MaybeInTransaction
	}
	for _, list := range []*[]string{&t.calls, &t.names} {
		slices.Sort(*list)
		*list = slices.Clone(slices.Compact(*list))
	}
	t.Single = statements == 1
	if !t.Single && t.Effects&LocksRows != 0 { // drivers count only the rows of the last statement
		t.Effects |= TakesLock
	}
	t.IsQuery = t.Single && isQuery && t.Effects == 0
	t.MayReadTable = hasWord(all, "from", "table")
	t.TriesLock = t.Effects&TakesLock != 0 && onlyTriesLock.MatchString(shapeOf(all))
	t.SkipsLocked = t.Effects&Locks == LocksRows && hasWord(all, "skip")
	if t.IsQuery {
		t.Shape, t.Table = shapeOf(all), firstTable(all)
	} else if t.Effects&(WritesRows|ChangesCatalog) == WritesRows {
		t.Shape = shapeOf(all)
	}
	return t
}

var onlyTriesLock = regexp.MustCompile(`^select (pg_catalog\.)?pg_try_advisory\w+ \(([^()]*|hashtext \([^()]*\))\)( as \w+)?( ;)?$`)

var escapedLiteral = regexp.MustCompile(`(?s)^(?:[eE]'(?:[^'\\]|\\.|'')*'|[uU]&'(?:[^']|'')*')`)

// tokenizeAny is tokenize, but also takes literals with escapes. It keeps one token for a number, and for a list of values.
func tokenizeAny(text string) (all []token, ok bool) {
	for text != "" {
		t, n, err := nextToken(text)
		if err != nil {
			t, n = token{kind: literal}, len(escapedLiteral.FindString(text))
		}
		if n == 0 {
			return nil, false
		}
		text = text[n:]
		switch last := len(all) - 1; {
		case t.kind == 0, t.isValue() && last >= 0 && all[last].isValue():
		case t.isValue() && last >= 1 && (all[last].is(",") || all[last].is(".")) && all[last-1].isValue():
			all = all[:last]
		default:
			all = append(all, t)
		}
	}
	return all, true
}

func (t token) isWord(words ...string) bool {
	return t.kind == plainName && slices.Contains(words, t.text)
}

func (t token) isValue() bool { return t.kind == literal || t.kind == parameter || t.isDigit() }

func hasWord(all []token, words ...string) bool {
	return slices.ContainsFunc(all, func(t token) bool { return t.isWord(words...) })
}

// add adds the effects of one statement, and reports whether it begins like a query.
func (t *Text) add(all []token) (isQuery bool) {
	first, second := all[0], all[min(1, len(all)-1)]
	switch {
	case first.is("("), first.isWord("select", "with", "values", "table"):
		t.addWords(all)
		return true
	case first.isWord("insert", "update", "delete", "merge", "copy"):
		t.Effects |= WritesRows
		t.addWords(all)
	case first.isWord("declare"):
		t.addWords(all)
	case first.isWord("begin", "start"):
		t.Controls, t.Leaves = true, InTransaction
	case second.isWord("prepared") && first.isWord("commit", "rollback"):
		t.Effects |= Anything | DefinesFunctions
	case first.isWord("rollback") && hasWord(all, "to"):
	case first.isWord("commit", "end", "rollback", "abort"), first.isWord("prepare") && second.isWord("transaction") && len(all) == 3:
		t.Controls, t.Leaves = true, Idle
		if hasWord(all, "chain") && !hasWord(all, "no") {
			t.Leaves = InTransaction
		}
	case first.isWord("set") && second.isWord("local", "transaction", "constraints"): // the end of the transaction undoes it
	case first.isWord("set", "reset", "discard", "load"):
		t.Effects |= ChangesSession
	case first.isWord("explain") && !hasWord(all, "analyze", "analyse"),
		first.isWord("show", "savepoint", "release", "listen", "unlisten", "notify", "prepare", "deallocate", "close", "analyze"):
	case first.isWord("lock"):
		t.Effects |= TakesLock
	case first.isWord("fetch", "move"):
		t.Fetches = true
	case first.isWord("call", "execute"):
		t.Effects |= Anything | LocksSession
	case first.isWord("do"):
		t.Effects |= Anything | DefinesFunctions | LocksSession
	case first.isWord("truncate", "refresh"):
		t.Effects |= Anything
	default:
		t.Effects |= Anything | DefinesFunctions
	}
	return false
}

// addWords looks for writes inside a statement, and collects the names that may lead to functions.
func (t *Text) addWords(all []token) {
	t.Effects |= locksOf(all)
	var before token
	for i, now := range all {
		switch {
		case now.isWord("insert", "update", "delete", "merge") && !before.isWord("for", "key") && !before.is("."):
			t.Effects |= WritesRows
		case now.isWord("into") && !before.isWord("insert", "merge"): // it creates a table
			t.Effects |= Anything
		case now.isWord("pg_settings") && t.Effects&WritesRows != 0:
			t.Effects |= ChangesSession
		case now.isName() && i+1 < len(all) && all[i+1].is("(") && !before.is(")") && !before.isWord("as", "into", "ordinality") && !namesQuery(all[i:]):
			t.calls = append(t.calls, now.text+"(")
		case now.isName() && i+1 < len(all) && all[i+1].is("("): // probably an alias
			t.names = append(t.names, now.text, now.text+"(")
		case now.isName(), now.kind == operator:
			t.names = append(t.names, now.text)
		}
		before = now
	}
}

// locksOf returns the locks that the words of one statement ask for.
func locksOf(all []token) (effects Effects) {
	depth := 0
	for i, t := range all[:len(all)-1] {
		switch next := all[i+1]; {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.isWord("for") && next.isWord("update", "share", "no", "key"):
			effects |= LocksRows
			if depth > 0 && !hasWord(all[i:], "skip") || hasWord(all, "offset") { // it may lock rows that it does not return
				effects |= TakesLock
			}
		case t.isName() && next.is("("):
			effects |= advisoryLocks[strings.TrimSuffix(t.text, "_shared")]
		}
	}
	return effects
}

var advisoryLocks = map[string]Effects{
	"pg_advisory_lock": TakesLock | LocksSession, "pg_try_advisory_lock": TakesLock | LocksSession,
	"pg_advisory_xact_lock": TakesLock, "pg_try_advisory_xact_lock": TakesLock,
}

// namesQuery reports whether tokens begin with `name(a, b) AS (`, as in a WITH.
func namesQuery(all []token) bool {
	end := 2 + slices.IndexFunc(all[2:], func(t token) bool { return !t.isName() && !t.is(",") })
	return end > 2 && end+3 < len(all) && all[end].is(")") && all[end+1] == as && (all[end+2].is("(") && all[end+3].isWord("select", "values") || all[end+2].isWord("materialized"))
}

var tightened = strings.NewReplacer(" . ", ".", " ,", ",", "( ", "(", " )", ")", " : : ", "::")

func shapeOf(all []token) string {
	words := make([]string, len(all))
	for i, t := range all {
		switch words[i] = t.text; {
		case t.isValue():
			words[i] = "?"
		case t.kind == quotedName:
			words[i] = quote(t.text)
		}
	}
	return tightened.Replace(strings.Join(words, " "))
}

// FromShape returns a statement with a parameter for each literal that a Shape has left out.
func FromShape(shape string) string {
	text, count := "", 0
	for word := range strings.SplitAfterSeq(shape, "?") {
		if before, found := strings.CutSuffix(word, "?"); found {
			count++
			word = fmt.Sprint(before, "$", count)
		}
		text += word
	}
	return text
}

// firstTable prefers the outermost FROM.
func firstTable(all []token) (table string) {
	depth, best := 0, len(all)
	for i, t := range all {
		switch {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.isWord("from") && depth < best && i+1 < len(all) && all[i+1].isName():
			best, table = depth, all[i+1].text
			if i+3 < len(all) && all[i+2].is(".") && all[i+3].isName() {
				table = all[i+3].text
			}
		}
	}
	return table
}
