package config

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// The file has the same meaning in all forms in which editors save it.
func TestFileAsEditorsSaveIt(t *testing.T) {
	const text = "# für alle\n\nmemory = \"512MiB\"\nlease-only = [\n\t\"user:\",\n]\nidle-timeout = \"10s\"\n"
	wide := binary.LittleEndian.AppendUint16(nil, 0xFEFF)
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, data := range map[string]string{
		"as it is":          text,
		"Windows":           "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16":            string(wide),
		"Latin-1":           strings.ReplaceAll(text, "ü", "\xfc"),
		"tabs":              strings.ReplaceAll(text, " = ", "\t=\t"),
		"blanks of the web": strings.ReplaceAll(text, " ", "\u00A0"),
		"more blanks":       strings.ReplaceAll(strings.ReplaceAll(text, "\"512MiB\"", "\" 512 mib \"  "), "10s", "10 Sec"),
		"no last line end":  strings.TrimSpace(text),
	} {
		c, err := parse(t, nil, "--config", writeConfig(t, data))
		require.NoError(t, err, name)
		require.EqualValues(t, 512<<20, c.Memory, name)
		require.Equal(t, []string{"user:"}, c.LeaseOnly, name)
		require.Equal(t, 10*time.Second, c.IdleTimeout, name)
	}
}

// One start reports all mistakes, each with its line, and with the right form if it is known.
func TestAllMistakesAreReportedTogether(t *testing.T) {
	path := writeConfig(t, `memory = 512MB
listen = 0.0.0.0:11211
log_level = “info”
data-dir: /var/lib/cache
insecure = TRUE
lease-only = user:
[cache]
max-item-size = "2 mb"
shards =
Threads = 2
idle-timeout = 5
admin = "none
advertise = "caf`+"\xe9"+`"
log.format = "json"
shards = 4
shards = 8
`)
	_, err := parse(t, []string{"LEASECACHED_CLUSTER=11213"}, "--config", path, "--memroy", "1GiB", "--unix-mode", "rwx")
	require.ErrorAs(t, err, new(UsageError))
	require.Equal(t, `unknown flag: --memroy; did you mean --memory? (--help lists all flags)
FILE, line 1: write memory = "512MB"
FILE, line 2: write listen = "0.0.0.0:11211"
FILE, line 3: write log-level = "info"
FILE, line 4: write data-dir = "/var/lib/cache"
FILE, line 5: write insecure = true
FILE, line 6: write lease-only = ["user:"]
FILE, line 7: the file has no sections; remove [cache]
FILE, line 9: expected value but found '\n' instead
FILE, line 10: unknown key "Threads"; did you mean threads?
FILE, line 12: write admin = "none"
FILE, line 13: advertise is not valid UTF-8: save the file as UTF-8
FILE, line 14: unknown key "log"; did you mean log-level?
FILE, line 16: Key 'shards' has already been defined.
--unix-mode: "rwx" is not a mode in octal such as 0700
LEASECACHED_CLUSTER: "11213" is not an address such as 127.0.0.1:11211
idle-timeout in FILE, line 11: "5" is not a duration from 100ms to 10000h0m0s; it needs a unit, such as 5s
memory in FILE, line 1: "512MB" is not a size such as 64MiB or 1GiB; write 512MiB
max-item-size in FILE, line 8: "2 mb" is not a size such as 64MiB or 1GiB; write 2MiB`,
		strings.ReplaceAll(strings.ReplaceAll(err.Error(), "configuration file ", ""), path, "FILE"))
}

func TestFileThatIsNoTOML(t *testing.T) {
	for _, text := range []string{strings.Repeat("\x01\n", 50), `{"memory": "1GiB"}`, "memory", strings.Repeat("[", 100), "= 1", "\x00"} {
		_, err := parse(t, nil, "--config", writeConfig(t, text))
		require.ErrorAs(t, err, new(UsageError), "%q", text)
		require.Contains(t, err.Error(), ", line 1: ", "%q", text)
		require.Less(t, strings.Count(err.Error(), "\n"), 30, "%q", text)
	}
}

func TestErrorForUTF16WithoutAMarkNamesTheEncoding(t *testing.T) {
	wide := strings.Join(strings.Split("memory = \"512MiB\"\n", ""), "\x00") + "\x00"
	_, err := parse(t, nil, "--config", writeConfig(t, wide))
	require.ErrorContains(t, err, "encoding may be the cause")
}

func TestHugeFilesAreRefused(t *testing.T) {
	var unknown strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&unknown, "key%d = 1\n", i)
	}
	deep := strings.Repeat("{a=", 10_000) + "1" + strings.Repeat("}", 10_000)
	for text, want := range map[string]string{
		unknown.String():           "line 21: 10000 keys are unknown in all",
		"join = " + deep:           "line 1: braces, brackets and dotted keys are nested more than 32 deep",
		"a = '''\x01\nb = " + deep: "line 2: braces", // once the first line is removed, the second is in no string
	} {
		_, err := parse(t, nil, "--config", writeConfig(t, text))
		require.ErrorAs(t, err, new(UsageError))
		require.ErrorContains(t, err, want)
	}
}

func TestSuggestions(t *testing.T) {
	for name, want := range map[string]string{
		"memroy": "memory", "mem": "memory", "Data_Dir": "data-dir", "datadir": "data-dir", "max-memory": "memory", "auth": "auth-file",
		"maxconnection": "max-connections", "bootstrap": "bootstrap-expect",
		"port": "", "start": "", "x": "", "PORT_11211_TCP_ADDR": "", "SERVICE_HOST": "", "SERVICE_PORT": "", "PORT_11211_TCP_PROTO": "", // Kubernetes sets these
	} {
		got := ""
		if s := suggest(name, (*setting).flag); s != nil {
			got = s.name
		}
		require.Equal(t, want, got, name)
	}
	for pair, want := range map[[2]string]int{{"", ""}: 0, {"", "ab"}: 2, {"ab", "ba"}: 1, {"kitten", "sitting"}: 3, {"abc", "abc"}: 0} {
		require.Equal(t, want, distance(pair[0], pair[1]), "%v", pair)
		require.Equal(t, want, distance(pair[1], pair[0]), "%v", pair)
	}
}
