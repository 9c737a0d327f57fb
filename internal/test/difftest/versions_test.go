package difftest

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Versions are the differences between memcached 1.6.18, which Debian 12 installs, and 1.6.47, whose replies are
// the contract. Where 1.6.18 parsed lines in another way, the step alone identifies the difference.
var Versions = []Difference{
	{
		Name: "Newer flags", Example: []Step{lines("mg ${k0} E1")}, Ref: "CLIENT_ERROR invalid flag", Ours: "EN",
		Why:   "The flag `E`, and the flag `x` of `md`, were added in 1.6.27.",
		Shows: func(s *Step) bool { return meta(s) && (s.has("E") || s.has("x")) },
	},
	{
		Name: "`s` of `ms`", Example: []Step{data("ms ${k0} 1 s", "1")}, Ref: "HD", Ours: "HD s1",
		Why:   "This flag returns the size since 1.6.20.",
		Shows: func(s *Step) bool { return s.is("ms") && s.has("s") },
	},
	{
		Name: "`N` of `ms`", Example: []Step{data("ms ${k0} 1 MA N0", "1")}, Ref: "NS", Ours: "HD",
		Why:   "Since 1.6.20, an append with `N` creates a missing item.",
		Shows: func(s *Step) bool { return s.is("ms") && s.has("N") && s.has("M") },
	},
	{
		Name: "`C` of `mg`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("mg ${k0} c"), lines("mg ${k0} C${c0} v")}, Ref: "VA 1\n1", Ours: "HD",
		Why:   "Since 1.6.40, this flag omits the value if the version matches.",
		Shows: func(s *Step) bool { return s.is("mg") && s.has("C") },
	},
	{
		Name: "Numbers", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("incr ${k0} +1")}, Ref: "2", Ours: "CLIENT_ERROR invalid numeric delta argument",
		Why:   "1.6.47 accepts only digits, with a minus sign where a negative number makes sense, and checks the range. 1.6.18 also accepts leading spaces, `+` and numbers that overflow.",
		Shows: loose,
	},
	{
		Name: "Too few or too many words", Example: []Step{lines("touch ${k0} 0 0 0")}, Ref: "ERROR", Ours: "NOT_FOUND",
		Why:   "1.6.18 counts the words, replies `ERROR`, and reads the data block as commands. 1.6.47 ignores extra words, and replies `CLIENT_ERROR` if a word is missing.",
		Shows: miscounted,
	},
	{
		Name: "A missing key", Example: []Step{lines("get")}, Ref: "ERROR", Ours: "CLIENT_ERROR bad command line format",
		Why: "1.6.18 replies `ERROR` to a command without a key, or `END` if the command is `gat`.",
		Match: func(f *Finding) bool {
			return (f.ref() == "ERROR" || f.ref() == "END") && f.ours() == "CLIENT_ERROR bad command line format"
		}, Harmless: true,
	},
	{
		Name: "`noreply` after an unknown command", Example: []Step{lines("xyzzy noreply")}, Ref: "ERROR", Ours: "",
		Why:   "In 1.6.47, `noreply` also suppresses the error for an unknown command.",
		Match: func(f *Finding) bool { return f.ref() == "ERROR" && strings.Contains(f.Step.text(), "noreply") }, Harmless: true,
	},
	{
		Name: "Keys in invalid base64", Example: []Step{lines("md YQ= b")}, Ref: "CLIENT_ERROR invalid or duplicate flag", Ours: "CLIENT_ERROR error decoding key",
		Why: "Since about 1.6.22, `md` reports that it cannot decode the key. 1.6.18 also applies the length limit to the decoded key instead of the base64 text.",
		Match: func(f *Finding) bool {
			return meta(f.Step) && strings.HasPrefix(f.ours(), "CLIENT_ERROR ") && strings.HasPrefix(f.ref(), "CLIENT_ERROR ")
		},
	},
	{
		Name: "`shutdown`", Example: []Step{lines("shutdown")}, Ref: "ERROR: shutdown not enabled", Ours: "SERVER_ERROR: shutdown not enabled",
		Why:   "The error has a different text.",
		Match: func(f *Finding) bool { return f.Step.is("shutdown") }, Harmless: true,
	},
	{
		Name: "`slabs automove window`", Example: []Step{lines("slabs automove window 10")}, Ref: "CLIENT_ERROR bad command line format", Ours: "OK",
		Why:   "This command was added after 1.6.18.",
		Match: func(f *Finding) bool { return f.Step.is("slabs") }, Harmless: true,
	},
	{
		Name: "`bget`, `refresh_certs`", Example: []Step{lines("bget ${k0}")}, Ref: "END", Ours: "ERROR",
		Why:   "`bget` was removed, and certificates are reloaded without `refresh_certs`.",
		Match: func(f *Finding) bool { return f.Step.is("bget refresh_certs") && f.ours() == "ERROR" }, Harmless: true,
	},
	{
		Name: "NUL bytes", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("get ${k0}\x00")}, Ref: "VALUE k 0 1\n1\nEND", Ours: "END",
		Why:   "In 1.6.18, a NUL byte ends the line.",
		Shows: func(s *Step) bool { return strings.Contains(s.text(), "\x00") },
	},
	{
		Name: "HTTP", Example: []Step{lines("x HTTP/")}, Ref: "ERROR", Ours: "closes",
		Why:   "1.6.18 does not detect an HTTP request after some commands.",
		Shows: func(s *Step) bool { return strings.Contains(s.text(), "HTTP/") }, Harmless: true,
	},
	{
		Name: "Spaces before the command", Example: []Step{lines(" mn")}, Ref: "MN", Ours: "ERROR",
		Why:   "1.6.18 ignores leading spaces for most commands.",
		Shows: func(s *Step) bool { return s.Lines[0].Lead != "" || strings.HasPrefix(s.Lines[0].text(), " ") },
	},
	{
		Name: "`mn` with a bare line feed", Example: []Step{{Lines: []Line{{Words: []string{"mn"}, End: "\n"}}}}, Ref: "MN", Ours: "CLIENT_ERROR bad command line format",
		Why:   "This line has three bytes, and 1.6.47 rejects any line shorter than four.",
		Match: func(f *Finding) bool { return f.Step.is("mn") && f.ours() == "CLIENT_ERROR bad command line format" }, Harmless: true,
	},
	{
		Name: "`cache_memlimit` above 32 bits", Example: []Step{lines("cache_memlimit 4294967296")}, Ref: "MEMLIMIT_TOO_SMALL cannot set maxbytes to less than 8m", Ours: "ERROR",
		Why:   "1.6.18 truncates the number to 32 bits.",
		Match: func(f *Finding) bool { return f.Step.is("cache_memlimit") && f.ours() == "ERROR" }, Harmless: true,
	},
	{
		Name: "An invalid length", Example: []Step{lines("set ${k0} 0 0 -1")}, Ref: "CLIENT_ERROR bad command line format", Ours: "CLIENT_ERROR bad command line format\ncloses",
		Why: "1.6.47 closes the connection after the error. 1.6.18 reads the data block as commands.",
		Match: func(f *Finding) bool {
			return f.Step.is(stores+" ms") && f.Ours.Closed && strings.HasSuffix(string(f.Ours.Bytes), "CLIENT_ERROR bad command line format\r\n")
		},
	},
	{
		Name: "Data after a rejected line", Example: []Step{data("set ${k0} x 0 1", "1")}, Ref: "CLIENT_ERROR bad command line format\nERROR", Ours: "CLIENT_ERROR bad command line format",
		Why: "1.6.47 skips the data block of a rejected store. 1.6.18 reads it as commands.",
		Match: func(f *Finding) bool {
			return f.Step.is(stores+" ms") && (strings.HasPrefix(lineAt(f.RefUnits, 0), "CLIENT_ERROR ") || f.Ref.Closed)
		},
	},
	{
		Name: "The sign of `exp` in `me`", Example: []Step{data("set ${k0} 0 100 1", "1"), lines("me ${k0}")}, Ref: "ME k exp=-… …", Ours: "ME k exp=… …",
		Why:   "1.6.18 inverts the sign.",
		Match: func(f *Finding) bool { return f.Step.is("me") && strings.Contains(f.How, "too far apart") }, Harmless: true,
	},
	{
		Name: "`me` with `b`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("me ${b0} b")}, Ref: "ME k …", Ours: "EN",
		Why:   "1.6.47 ignores a `b` at the end of the line. That is a bug; 1.6.18 is correct.",
		Match: func(f *Finding) bool { return f.Step.is("me") }, Harmless: true,
	},
	{
		Name: "The key in a reply to `b`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("mg ${b0} b k")}, Ref: "HD kk", Ours: "HD kaw== b",
		Why:   "1.6.18 returns a key unencoded if it was not stored by `ms` with `b`.",
		Match: func(f *Finding) bool { return f.Step.has("b") && f.Step.has("k") && sameBut(f.ref(), f.ours()) }, Harmless: true,
	},
	{
		Name: "Dates after 2038", Example: []Step{data("set ${k0} 0 4102444800 1", "1"), lines("get ${k0}")}, Ref: "END", Ours: "VALUE k 0 1\n1\nEND",
		Why:   "1.6.18 has 32 bits for a date, so it rejects the number, or the item expires immediately.",
		Shows: func(s *Step) bool { return distant.MatchString(s.text()) },
	},
	{
		Name: "`q` of `ma` with `N`", Example: []Step{lines("ma ${k0} N0 q")}, Ref: "HD", Ours: "",
		Why:   "Since about 1.6.22, `q` also suppresses the reply when `ma` creates the number.",
		Match: func(f *Finding) bool { return f.Step.is("ma") && f.Step.has("N") && f.Step.has("q") }, Harmless: true,
	},
	{
		Name: "`delete` with a time", Example: []Step{lines("delete ${k0} 1")}, Ref: "CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]", Ours: "NOT_FOUND",
		Why:   "Both versions ignore the time, but 1.6.18 accepts only 0.",
		Shows: func(s *Step) bool { return s.is("delete") && s.word(2) != "" && s.word(2) != "noreply" },
	},
	{
		Name: "Tabs and carriage returns", Example: []Step{lines("decr ${k0} 1\r")}, Ref: "NOT_FOUND", Ours: "CLIENT_ERROR invalid numeric delta argument",
		Why:   "In 1.6.18, a tab or a carriage return ends a number.",
		Shows: hasControl,
	},
	{
		Name: "`gat` without a key", Example: []Step{lines("gat a1")}, Ref: "CLIENT_ERROR invalid exptime argument", Ours: "CLIENT_ERROR bad command line format",
		Why:   "1.6.18 checks the time before it looks for a key.",
		Match: func(f *Finding) bool { return f.Step.is("gat gats") && f.Step.word(2) == "" }, Harmless: true,
	},
}

func meta(s *Step) bool { return s.is("mg ms md ma me") }

// stores are the classic commands with a data block.
const stores = "set add replace append prepend cas"

// loose reports whether the step has a number in a form that only one of the versions accepts.
func loose(s *Step) bool {
	wide := s.is("incr decr cas") // these have numbers of 64 bits
	for i := range s.Lines {
		for j, w := range s.Lines[i].Words {
			if j == 0 || w == "" && j == 1 {
				continue
			}
			if letters := "TNRFMJDCE"; meta(s) && j > 1 && w != "" && !(j == 2 && s.is("ms")) {
				if !strings.ContainsRune(letters, rune(w[0])) {
					continue
				}
				wide = strings.ContainsRune("JDCE", rune(w[0]))
				w = w[1:]
			}
			if w == "4294967295" && (meta(s) && s.Lines[i].Words[j][0] == 'F' || j == 2 && s.is(stores)) {
				continue // the largest flags
			}
			if n, err := strconv.ParseUint(w, 10, 64); err == nil && !(len(w) > 1 && w[0] == '0') && (wide || n < 1<<31) {
				continue
			}
			if n, err := strconv.ParseInt(w, 10, 64); err == nil && n < 0 && n >= -1<<31 {
				continue
			}
			if !notNumber.MatchString(w) {
				return true
			}
		}
	}
	return false
}

// notNumber matches words that are no numbers, and placeholders.
var notNumber = regexp.MustCompile(`^(noreply|[A-Z][0-9]*|\$\{.*)$`)

// miscounted reports whether a classic command has too few words or too many.
func miscounted(s *Step) bool {
	count := map[string][]int{
		"set": {5, 6}, "add": {5, 6}, "replace": {5, 6}, "append": {5, 6}, "prepend": {5, 6}, "cas": {6, 7},
		"incr": {3, 4}, "decr": {3, 4}, "touch": {3, 4}, "delete": {2, 3}, "verbosity": {2, 3}, "flush_all": {1, 3},
	}[s.word(0)]
	n := 0
	for s.word(n) != "" {
		n++
	}
	return count != nil && !slices.Contains(count, n)
}
