package tomldepth

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachKindOfNestingCounts(t *testing.T) {
	for name, nested := range map[string]func(depth int) string{
		"braces":   func(n int) string { return "a = " + strings.Repeat("{a=", n) + "1" + strings.Repeat("}", n) },
		"brackets": func(n int) string { return "a = " + strings.Repeat("[1, ", n) + strings.Repeat("]", n) },
		"a key":    func(n int) string { return strings.Repeat("a.", n) + "a = 1" },
		"a header": func(n int) string { return "[" + strings.Repeat(`"a" . `, n-1) + "a]" },
		"mixed":    func(n int) string { return "a.b = [{x = 1, " + strings.Repeat("c.", n-3) + "d = 1}]" },
	} {
		for _, before := range []string{`s = "\""`, `s = "\\"`, `s = '\'`, `s = """a""""`, `s = '''a'''''`, `s = ""`, `# it's`} {
			var into map[string]any
			_, err := Decode(before+"\n"+nested(maxDepth), &into)
			require.NoError(t, err, name)
			_, err = Decode(before+"\n"+nested(maxDepth+1), &into)
			require.EqualError(t, err, "toml: line 2: braces, brackets and dotted keys are nested more than 32 deep", "%s after %s", name, before)
		}
	}
}

func TestStringsAndCommentsDoNotNest(t *testing.T) {
	noise := strings.Repeat("{[a.", 100)
	for _, text := range []string{
		`a = 1 # "NOISE`,
		`a = "\"NOISE"`,
		`a = '"NOISE\'`,
		`"NOISE" = 1`,
		"a = \"\"\"\n\"x\" \\\"\"\"\\\nNOISE\n\"\"\"",
		"a = '''\n'x' \\\nNOISE\n'''",
		"a = [" + strings.Repeat("1.5, {b.c = [1]},\n", 100) + "]",
		strings.Repeat("[[a.b]]\nc.d = 1\n", 100),
	} {
		var into map[string]any
		_, err := Decode(strings.ReplaceAll(text, "NOISE", noise), &into)
		require.NoError(t, err, text)
	}
}
