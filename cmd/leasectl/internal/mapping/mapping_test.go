package mapping

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrongMappings(t *testing.T) {
	for rule, want := range map[string]string{
		``:                                      "give a key",
		`kee = "a"`:                             "unknown setting rule.kee",
		strings.Repeat("a.", 40) + "a = 1":      "nested more than 32 deep",
		`key = "a"`:                             "the query is missing",
		`key = "{a}{b}"`:                        "separator",
		`key = "{a}:{a}"`:                       "twice",
		`key = "{a:float}"`:                     "unknown type",
		`key = "a", json_keys = "most"`:         "unknown json_keys",
		`key = "a", format = "gob"`:             "unknown format",
		`key = "a", query = "DROP TABLE t"`:     "one SELECT",
		`key = "a", query = "SELECT 1; COMMIT"`: "one SELECT",
		`key = "{a}", query = "SELECT {b}"`:     "the query has {b}",
		`key = "{a}", query = "SELECT '{a}'"`:   "without quotes",
	} {
		_, err := Parse([]byte("rule = [{" + rule + "}]"))
		require.ErrorContains(t, err, want, rule)
	}
}

func TestPartsOfKeys(t *testing.T) {
	p, err := newPattern("a.", "k@{tenant}:{n:int},{uuid:hex},{rest:raw}")
	require.NoError(t, err)
	parts, err := (&Rule{pattern: p}).Parts([]byte("a.k@x%3Ay+:-7,00ff,%20\xff\n"))
	require.NoError(t, err)
	require.Equal(t, map[string]any{"tenant": "x:y+", "n": int64(-7), "uuid": []byte{0, 255}, "rest": "%20\xff\n"}, parts)
	require.False(t, p.expr.MatchString("abk@x:7,00,"))
	require.False(t, p.expr.MatchString("a.k@x:7x,00,"))
}

func TestMappingsOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/operate/verify.md")
	require.NoError(t, err)
	more, err := os.ReadFile("../../../../docs/operate/follow.md")
	require.NoError(t, err)
	samples := regexp.MustCompile("(?s)```toml\n(.*?)```").FindAllSubmatch(append(page, more...), -1)
	require.NotEmpty(t, samples)
	for _, sample := range samples {
		m, err := Parse(sample[1])
		if err == nil && bytes.Contains(more, sample[0]) {
			_, err = m.Sources()
		}
		require.NoError(t, err)
	}
}
