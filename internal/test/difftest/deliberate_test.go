package difftest

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Deliberate are the intended differences between memcached 1.6.47 and leasecached.
var Deliberate = []Difference{
	{
		Name: "`stats`", Example: []Step{lines("stats")}, Ref: "STAT …", Ours: "STAT …",
		Why:  "leasecached reports the names that exporters read, but not those that describe memcached's slabs, threads and sockets.",
		Hide: func(u []unit) []unit { return without(u, "STAT ") }, Harmless: true,
	},
	{
		Name: "`version`", Example: []Step{lines("version")}, Ref: "VERSION …", Ours: "VERSION …",
		Why:  "leasecached reports its own version. The text begins with digits, as clients expect.",
		Hide: func(u []unit) []unit { return rewritten(u, versionLine, "VERSION") }, Harmless: true,
	},
	{
		Name: "Class and size in `me`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("me ${k0}")}, Ref: "ME k exp=-1 la=… cas=… fetch=no cls=1 size=…", Ours: "ME k exp=-1 la=… cas=… fetch=no cls=1 size=…",
		Why:  "These two fields describe memcached's allocator, so their values differ.",
		Hide: func(u []unit) []unit { return rewritten(u, classAndSize, "") }, Harmless: true,
	},
	{
		Name: "Stubs", Example: []Step{lines("mg ${k0} N30"), lines("get ${k0}")}, Ref: "VALUE k 0 0\n\nEND", Ours: "END",
		Why: "`mg` with `N` creates a stub, an empty placeholder for the winner to fill. In leasecached, only meta reads see the stub. Other commands treat the key as missing, so no client reads an empty value, and `add`, `set` and `delete` work as usual.",
		Match: func(f *Finding) bool {
			if !f.after("mg ma", "N") {
				return false
			}
			if f.after(changes, "") {
				return true // the stub has become something else
			}
			creates := f.Step.has("N") || f.Step.has("ME")
			return creates || strings.HasPrefix(f.ref(), "VALUE ") && strings.Contains(f.ref()+" ", " 0 ") || missed.MatchString(f.ours())
		},
	},
	{
		Name: "A stub that expires immediately", Example: []Step{lines("mg ${k0} N-1")}, Ref: "HD W", Ours: "EN",
		Why: "leasecached does not create such a stub, and no client wins. In memcached, every reader wins.",
		Match: func(f *Finding) bool {
			return f.Step.is("mg") && f.Step.has("N") && (missed.MatchString(f.ours()) || f.ours() == "")
		},
	},
	{
		Name: "The version after a fill", Example: []Step{lines("mg ${k0} N30 c"), data("ms ${k0} 1 C${c0} c", "1")}, Ref: "HD c…", Ours: "HD c…",
		Why: "The filled value gets the token of the winner's lease as its version, which the winner already knows. A late fill with `I` keeps the newest version. In memcached such a fill increases the version, so the winner is rejected and the value stays stale until it expires.",
		Match: func(f *Finding) bool {
			return f.versions() && (f.after("mg ma", "N") || f.after("md", "I") || f.Step.has("I")) || f.after("ms", "I", "C")
		},
	},
	{
		Name: "`E0`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("ma ${k0} c E0")}, Ref: "HD c0", Ours: "HD c…",
		Why:   "leasecached treats `E0` as choosing no version, so the item shows its own. In memcached, no version matches the item afterwards.",
		Match: func(f *Finding) bool { return f.Step.has("E0") || f.after("mg ms ma md", "E0") },
		Shows: func(s *Step) bool { return meta(s) && s.has("E0") },
	},
	{
		Name: "`mn` with a bare line feed", Example: []Step{{Lines: []Line{{Words: []string{"mn"}, End: "\n"}}}}, Ref: "CLIENT_ERROR bad command line format", Ours: "MN",
		Why:   "leasecached accepts this line, as memcached 1.6.18 does. memcached 1.6.47 rejects any line shorter than four bytes.",
		Match: func(f *Finding) bool { return f.ref() == "CLIENT_ERROR bad command line format" && f.Step.is("mn") }, Harmless: true,
	},
	{
		Name: "`T` and `E` of `ma`", Example: []Step{data("set ${k0} 0 0 1", "9"), lines("ma ${k0} T-1"), lines("get ${k0}")}, Ref: "VALUE k 0 2\n10\nEND", Ours: "END",
		Why:   "leasecached always applies these flags. memcached ignores them when the number gains a digit.",
		Match: func(f *Finding) bool { return f.after("ma", "T") || f.after("ma", "E") },
	},
	{
		Name: "Control bytes in an opaque", Example: []Step{lines("mg ${k0} Oa\tb")},
		Ref: "EN Oa\tb", Ours: "CLIENT_ERROR bad command line format",
		Why: "leasecached accepts control bytes only in keys.",
		Match: func(f *Finding) bool {
			return strings.HasPrefix(f.ours(), "CLIENT_ERROR ") && hasControl(f.Step) && strings.Contains(f.ref(), " O")
		},
		Shows: hasControl,
	},
	{
		Name: "An opaque that is too long", Example: []Step{data("set ${k0} 0 0 1", "a"), lines("ma ${k0} O${o*32}")}, Ref: "CLIENT_ERROR cannot increment or decrement non-numeric value", Ours: "CLIENT_ERROR opaque token too long",
		Why:   "leasecached rejects the command before it has any effect. memcached first changes the counter, touches the item or creates the stub.",
		Match: func(f *Finding) bool { return longOpaque.MatchString(f.Step.text()) || f.afterMatch(longOpaque) },
	},
	{
		Name: "`gat` with a key that is too long", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("gat -1 ${k0} ${x*251}"), lines("get ${k0}")}, Ref: "END", Ours: "VALUE k 0 1\n1\nEND",
		Why:   "leasecached rejects the command before it has any effect. memcached first touches the keys that precede the long one.",
		Match: func(f *Finding) bool { return f.afterMatch(longGat) },
	},
	{
		Name: leftOfExpired, Example: []Step{data("set ${k0} 0 0 1", "1"), lines("mg ${k0} T-1 t")}, Ref: "HD t…", Ours: "HD t0",
		Why:   "leasecached reports 0. memcached prints the negative number of seconds as an unsigned number.",
		Match: func(f *Finding) bool { return f.Step.has("t") && strings.HasPrefix(f.How, "t42949") }, Harmless: true,
	},
	{
		Name: "Dates after 2100", Example: []Step{data("set ${k0} 0 4294967295 1", "1"), lines("get ${k0}")}, Ref: "VALUE k 0 1\n1\nEND", Ours: "END",
		Why:   "In leasecached, the numbers from 4133980800 (the year 2101) to 4294967295 are negative times, because pylibmc sends −1 as 4294967295. memcached takes them for dates. It keeps 32 bits of a date, so an item with a much later one expires on the wrong day.",
		Match: func(f *Finding) bool { return distant.MatchString(f.Step.text()) || f.afterMatch(distant) },
		Shows: func(s *Step) bool { return distant.MatchString(s.text()) },
	},
	{
		Name: "`delete` with too many words", Example: []Step{lines("delete ${k0} 0 0 0")}, Ref: "NOT_FOUND", Ours: "CLIENT_ERROR bad command line format",
		Why:   "leasecached replies with an error, as older versions of memcached do. memcached 1.6.47 ignores the extra words.",
		Shows: func(s *Step) bool { return s.is("delete") && s.word(4) != "" },
	},
	{
		// memcached takes the TTL for the length, and skips that many bytes and two more before it replies. With a TTL of 0
		// it skips the dots; with a large one it would swallow the barrier and wait for more.
		Name: "A key with a space", Example: []Step{data("set my ${k0} 0 0 11", "..flush_all")}, Ref: "CLIENT_ERROR bad command line format\nOK", Ours: "CLIENT_ERROR bad command line format",
		Why:   "leasecached reads the length of the value from the end of the line, so it replies with one error and skips the value. In memcached, the extra word shifts the length, and the value may be executed as commands. As a consequence, leasecached also rejects a store that has one number too many.",
		Shows: movedLength,
	},
	{
		Name: "Long lines", Example: []Step{lines("delete ${x*3000}")}, Ref: "CLIENT_ERROR bad command line format", Ours: "CLIENT_ERROR line too long",
		Why: "leasecached rejects a line above 2048 bytes, or above 1 MiB for `get` and `gets`. memcached either accepts such a line or closes the connection, depending on how the bytes arrive.",
		Match: func(f *Finding) bool {
			return strings.Contains(string(f.Ours.Bytes), "CLIENT_ERROR line too long") || len(f.Step.Lines[0].text())-len(f.Step.Lines[0].Data) > 2048
		},
	},
	{
		Name: "A change voids the lease", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("md ${k0} I"), lines("mg ${k0}"), lines("incr ${k0} 1"), lines("mg ${k0}")}, Ref: "HD Z X", Ours: "HD X W",
		Why: "Any change of a value, even by `incr`, voids the lease to refresh it, and the next reader gets a new lease. memcached keeps the previous winner when it changes a value in place.",
		Match: func(f *Finding) bool {
			return f.after("incr decr ma touch gat gats append prepend mg", "") && strings.HasSuffix(f.ref(), " Z X") && strings.HasSuffix(f.ours(), " X W")
		},
	},
	{
		Name: "The key in a reply", Example: []Step{data("ms ${b0} 1 b", "1"), lines("mg ${k0} k")}, Ref: "HD kaw== b", Ours: "HD kk",
		Why: "leasecached returns the key in the form that the request used. memcached returns it in the form in which it was stored.",
		Match: func(f *Finding) bool {
			return f.Step.is("me mg ms md ma") && (f.Step.is("me") || f.Step.has("k")) && sameBut(f.ref(), f.ours())
		}, Harmless: true,
	},
	{
		Name: "The largest value", Example: []Step{data("set ${k0} 0 0 1048576", "${v*1048576}")}, Ref: "SERVER_ERROR object too large for cache", Ours: "STORED",
		Why: "leasecached stores values of up to 1 MiB. memcached counts the header and the key against that limit, so its largest value is slightly smaller.",
		Match: func(f *Finding) bool {
			quiet := func(s Step) bool { return announcedBelow(&s) && meet(s.keys(), f.Step.keys()) }
			return f.ref() == "SERVER_ERROR object too large for cache" && f.ours() != "" && announcedBelow(f.Step) || slices.ContainsFunc(f.recent, quiet)
		},
	},
	{
		Name: flushedBack, Example: []Step{data("set ${k0} 0 0 1", "1"), lines("flush_all ${now-100000}"), lines("get ${k0}")}, Ref: "VALUE k 0 1\n1\nEND", Ours: "END",
		Why: "leasecached removes everything. memcached removes nothing if it was started after that time.",
		Match: func(f *Finding) bool {
			return slices.ContainsFunc(f.recent, func(s Step) bool { return strings.Contains(s.text(), "flush_all ${now-") })
		},
	},
	{
		Name: "HTTP", Example: []Step{lines("HEAD /")}, Ref: "ERROR", Ours: "closes",
		Why:   "If a line begins with an HTTP method, leasecached closes the connection and logs it, whatever follows the method. memcached looks at the end of the line instead.",
		Match: func(f *Finding) bool { return f.Step.is("GET POST PUT HEAD DELETE OPTIONS PATCH") && f.Ours.Closed },
	},
	{
		Name: "`me` with `b`", Example: []Step{data("set ${k0} 0 0 1", "1"), lines("me ${b0} b")}, Ref: "EN", Ours: "ME …",
		Why:   "memcached 1.6.47 ignores a `b` at the end of the line. leasecached and memcached 1.6.18 decode the key.",
		Match: func(f *Finding) bool { return f.Step.is("me") && f.Step.word(2) == "b" && f.Step.word(3) == "" }, Harmless: true,
	},
}

const (
	flushedBack   = "`flush_all` with a time in the past"
	leftOfExpired = "The remaining TTL of an expired item"
)

// contract is the 1.6 version whose replies are the contract.
const contract = 47

// expectedFrom returns the expected differences if the reference is memcached 1.6.patch.
func expectedFrom(patch int) []Difference {
	if patch >= contract {
		return Deliberate
	}
	return slices.Concat(Deliberate, Versions)
}

// hidden are the differences that also exist between two equal servers: what is not compared, and what depends on
// the second in which each was started.
func hidden() []Difference {
	return slices.DeleteFunc(slices.Clone(Deliberate), func(d Difference) bool {
		return d.Hide == nil && d.Name != flushedBack && d.Name != leftOfExpired
	})
}

// sameBut reports whether two lines differ only in the key.
func sameBut(ref, ours string) bool {
	keyless := func(line string) string {
		return key64.ReplaceAllString(binaryMark.ReplaceAllString(line, ""), "$1")
	}
	return keyless(ref) == keyless(ours) || strings.Contains(ref, " k") && strings.Contains(ours, " k")
}

// announcedBelow reports whether the step announces a value that just fits into 1 MiB.
func announcedBelow(s *Step) bool {
	at := 4
	if s.is("ms") {
		at = 2
	}
	n, err := strconv.Atoi(s.word(at))
	return err == nil && n <= 1<<20 && n > 1<<20-400
}

// movedLength reports whether the number at the right end of a store is behind the usual place of the length.
func movedLength(s *Step) bool {
	place, last := map[string]int{"set": 4, "add": 4, "replace": 4, "append": 4, "prepend": 4, "cas": 5, "ms": 2}[s.word(0)], 0
	for i := 1; s.word(i) != ""; i++ {
		if c := s.word(i)[0]; c >= '0' && c <= '9' || c == '$' {
			last = i
		}
	}
	return place > 0 && last > place
}

// changes are the commands that change a key's value or its header.
const changes = "set add replace append prepend cas incr decr delete touch gat gats ms md ma"

// hasControl reports whether the step's line has a byte that some server reads as the end of a word or line.
func hasControl(s *Step) bool {
	l := s.Lines[0]
	l.HasData = false
	line := strings.TrimSuffix(strings.TrimSuffix(l.text(), "\n"), "\r")
	return strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r == 0x7f })
}

var (
	key64        = regexp.MustCompile(`( |^ME )k?\S+`)
	binaryMark   = regexp.MustCompile(` b( |$)`)
	missed       = regexp.MustCompile(`^(END|NOT_FOUND|NOT_STORED|STORED|NF|NS|EN|EX)\b`)
	longGat      = regexp.MustCompile(`^gats? .*\$\{x\*\d{3}\}`)
	distant      = regexp.MustCompile(`^ *((add|set|replace|append|prepend|cas) +\S+ +\S+ +|touch +\S+ +|gats? +|flush_all +|m[gsad] .*[TNR])[-+]?0*(2147483648|2147483649|[3-9]\d{9}|\d{11,})`)
	longOpaque   = regexp.MustCompile(`O\$\{o\*(32|33|100)\}`)
	versionLine  = regexp.MustCompile(`^VERSION \d+\.\d+\.\d+.*$`)
	classAndSize = regexp.MustCompile(` cls=\d+ size=\d+$`)
)

func without(u []unit, head string) []unit {
	return slices.DeleteFunc(slices.Clone(u), func(u unit) bool { return strings.HasPrefix(u.line, head) })
}

func rewritten(u []unit, from *regexp.Regexp, to string) []unit {
	u = slices.Clone(u)
	for i := range u {
		u[i].line = from.ReplaceAllString(u[i].line, to)
	}
	return u
}
