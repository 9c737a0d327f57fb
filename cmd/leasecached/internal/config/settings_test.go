package config

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the files that are generated from the settings")

// parse is Read and Validate.
func parse(t *testing.T, environ []string, args ...string) (Config, error) {
	t.Helper()
	c, _, err := Read(args, environ, "")
	if err == nil {
		err = c.Validate()
	}
	return c, err
}

func TestDefaults(t *testing.T) {
	c, err := parse(t, nil)
	require.NoError(t, err)
	c.sources = nil
	require.Equal(t, Config{
		NodeID: "n1", DataDir: "./leasecached.data", Shards: 1024, SessionTTL: 3 * time.Second,
		Listen: "127.0.0.1:11211", Admin: "127.0.0.1:11212", Health: "none", Cluster: "127.0.0.1:11213", MaxConnections: 10000,
		UnixMode: 0o700, RequestsPerEvent: 1000, StopDelay: 2 * time.Second,
		StallTimeout: 30 * time.Second, DrainTimeout: 10 * time.Second,
		Memory: 1 << 30, MaxItemSize: 1 << 20, LogFormat: "text", IO: "auto",
		CopiedDurable: "auto", WarmRestart: 15 * time.Minute, MoveRate: 256 << 20,
		TLSMode: "require", TLSClientCerts: "optional", OverloadDelay: 100 * time.Millisecond,
	}, c)
}

func TestFlagOverEnvironmentOverFile(t *testing.T) {
	path := writeConfig(t, "shards = 1\nmemory = \"11MiB\"\nnode-id = \"file\"\nlease-only = [\"f:\", \"g:\"]\ninsecure = true\n")
	env := []string{"LEASECACHED_MEMORY=32MiB", "LEASECACHED_NODE_ID=env", "LEASECACHED_LEASE_ONLY=e: h:",
		"LEASECACHED_CONFIG=" + path, "LEASECACHED_ADMIN=", "PATH=/bin"}

	c, err := parse(t, env, "--node-id=flag", "--insecure=false")
	require.NoError(t, err)
	require.Equal(t, uint32(1), c.Shards)
	require.Equal(t, int64(32<<20), c.Memory)
	require.Equal(t, "flag", c.NodeID)
	require.Equal(t, []string{"e:", "h:"}, c.LeaseOnly, "sources of a list are not merged")
	require.False(t, c.Insecure)
	require.Equal(t, "127.0.0.1:11212", c.Admin, "an empty variable counts as unset")

	c, err = parse(t, env, "--lease-only", "x", "--lease-only", "y,z", "--memory", "1GiB", "--memory", "2GiB")
	require.NoError(t, err)
	require.Equal(t, []string{"x", "y,z"}, c.LeaseOnly)
	require.Equal(t, int64(2<<30), c.Memory, "the last one counts")
	require.True(t, c.Insecure)

	other := writeConfig(t, "shards = 2\n")
	c, err = parse(t, env, "--config", other)
	require.NoError(t, err)
	require.Equal(t, uint32(2), c.Shards)
}

// Each setting works from each of its sources.
func TestSources(t *testing.T) {
	examples := map[string]string{
		"node-id": "n7", "data-dir": "/d", "cluster-id": "c", "shards": "7", "session-ttl": "7s",
		"listen": "[::1]:7", "admin": "localhost:7", "admin-login": "true", "admin-profiles": "true", "health": "localhost:8", "health-plaintext": "true", "audit-log": "/a",
		"max-connections": "7", "stall-timeout": "7s",
		"cluster": "[::1]:7", "join": "[::1]:8", "advertise": "h",
		"unix-socket": "/s", "unix-mode": "0777", "auth-file": "/a", "idle-timeout": "7s", "requests-per-event": "7",
		"drain-timeout": "7s", "stop-delay": "7s", "bootstrap-expect": "7", "memory": "7MiB", "max-item-size": "7KiB", "lease-only": "p:",
		"copied-durable-values": "load", "accept-older-journal": "true",
		"disk": "/t", "disk-size": "7GiB", "disk-memory": "7MiB", "warm-restart": "7s", "move-rate": "7MiB",
		"max-connections-per-address": "7", "handshake-timeout": "7s", "overload-delay": "7s",
		"tls-dir": "/d", "tls-cert": "/c", "tls-key": "/k", "tls-ca": "/a", "tls-mode": "accept", "tls-client-certs": "require",
		"join-token": "lcjoin1.0.e30." + strings.Repeat("A", 43),
		"threads":    "7", "io": "goroutines", "log-level": "debug", "log-format": "json",
		"ephemeral": "true", "volatile-intents": "true", "insecure": "true", "leave-on-stop": "true", "zone": "eu-west-1a", "allow-shutdown": "true",
	}
	for s := range allSettings {
		example, ok := examples[s.name]
		require.Equal(t, s.inFile(), ok, "%s needs an example", s.name)
		if !ok {
			continue
		}
		fromFlag, err := settleOne(readFlags([]string{"--" + s.name + "=" + example}, ""))
		require.NoError(t, err, s.name)
		variables, unknown := readEnviron([]string{s.variable() + "=" + example})
		require.Empty(t, unknown)
		fromEnv, err := settleOne(variables, nil)
		require.NoError(t, err, s.name)
		value := `"` + example + `"`
		switch s.kind {
		case bare:
			value = example
		case repeated:
			value = "[" + value + "]"
		}
		fromFile, err := settleOne(parseFile("F", s.name+" = "+value))
		require.NoError(t, err, s.name)

		standard, err := resolve(nil)
		require.NoError(t, err)
		require.Equal(t, "--"+s.name, fromFlag.Source(s.name))
		require.Equal(t, s.variable(), fromEnv.Source(s.name))
		require.Equal(t, s.name+" in F, line 1", fromFile.Source(s.name))
		for _, c := range []*Config{&fromFlag, &fromEnv, &fromFile, &standard} {
			c.sources = nil
		}
		require.NotEqual(t, standard, fromFlag, s.name)
		require.Equal(t, fromFlag, fromEnv, s.name)
		require.Equal(t, fromFlag, fromFile, s.name)
	}
}

func settleOne(v values, err error) (Config, error) {
	if err != nil {
		return Config{}, err
	}
	return resolve([]values{v})
}

func TestBadValues(t *testing.T) {
	for _, c := range []struct {
		args, env []string
		file      string
		want      string
	}{
		{args: []string{"--memory", "12XB"}, want: `--memory: "12XB" is not a size such as 64MiB or 1GiB`},
		{args: []string{"--memory", "1KiB"}, want: `--memory: "1KiB" is not a size from 1MiB to 1TiB`},
		{args: []string{"--memory", "64"}, want: `--memory: "64" is not a size from 1MiB to 1TiB; a number without a unit means bytes`},
		{args: []string{"--memory", "-1"}, want: `--memory: "-1" is not a size such as 64MiB or 1GiB`},
		{args: []string{"--max-item-size", "2GiB"}, want: `--max-item-size: "2GiB" is not a size from 1KiB to 1GiB`},
		{args: []string{"--shards", "0"}, want: `--shards: "0" is not a number from 1 to 65536`},
		{args: []string{"--shards", "1e3"}, want: `--shards: "1e3" is not a number from 1 to 65536`},
		{args: []string{"--threads", "-1"}, want: `--threads: "-1" is not a number from 0 to 32767`},
		{args: []string{"--max-connections", "0"}, want: `--max-connections: "0" is not a number from 1 to 1048576`},
		{args: []string{"--session-ttl", "3"}, want: `--session-ttl: "3" is not a duration from 1s to 30s; it needs a unit, such as 3s`},
		{args: []string{"--session-ttl", "2m"}, want: `--session-ttl: "2m" is not a duration from 1s to 30s`},
		{args: []string{"--drain-timeout", "-1s"}, want: `--drain-timeout: "-1s" is not a duration from 0s to 1h0m0s`},
		{args: []string{"--stall-timeout", "x"}, want: `--stall-timeout: "x" is not a duration from 100ms to 1h0m0s`},
		{args: []string{"--listen", "11211"}, want: `--listen: "11211" is not an address such as 127.0.0.1:11211`},
		{args: []string{"--admin", "127.0.0.1:http"}, want: `--admin: "127.0.0.1:http" is not an address such as 127.0.0.1:11211`},
		{args: []string{"--listen", "*:11211"}, want: `--listen: "*:11211" is not an address: write 0.0.0.0:11211 to listen on all interfaces`},
		{args: []string{"--join", "a:1,,b:2"}, want: `--join: "" is not an address such as 127.0.0.1:11211`},
		{args: []string{"--unix-mode", "0888"}, want: `--unix-mode: "0888" is not a mode in octal such as 0700`},
		{args: []string{"--unix-mode", "4755"}, want: `--unix-mode: "4755" is not a mode in octal such as 0700`},
		{args: []string{"--idle-timeout", "5"}, want: `--idle-timeout: "5" is not a duration from 100ms to 10000h0m0s; it needs a unit, such as 5s`},
		{args: []string{"--warm-restart", "false"}, want: `--warm-restart: "false" is not a duration from 1s to 1000h0m0s; 0 disables it`},
		{args: []string{"--idle-timeout", "5ms"}, want: `--idle-timeout: "5ms" is not a duration from 100ms to 10000h0m0s`},
		{args: []string{"--requests-per-event", "0"}, want: `--requests-per-event: "0" is not a number from 1 to 2147483647`},
		{args: []string{"--listen", "none"}, want: `--listen none needs --unix-socket, or no client could connect`},
		{args: []string{"--node-id", "a b"}, want: `--node-id: "a b" is not an id: use 1 to 64 letters, digits, dots, dashes and underscores`},
		{args: []string{"--cluster-id", "a\nb"}, want: `--cluster-id: "a\nb" is not an id: use 1 to 64 letters, digits, dots, dashes and underscores`},
		{args: []string{"--data-dir", ""}, want: `--data-dir: is empty`},
		{args: []string{"--lease-only", "a b"}, want: `--lease-only: "a b" is not a key prefix: 1 to 250 bytes without spaces`},
		{args: []string{"--log-level", "loud"}, want: `--log-level: "loud" is not one of debug, info, warn, error`},
		{args: []string{"--log-format", "xml"}, want: `--log-format: "xml" is not one of text, json`},
		{args: []string{"--insecure=perhaps"}, want: `--insecure: "perhaps" is neither true nor false`},

		{args: []string{"--memroy", "1GiB"}, want: `unknown flag: --memroy; did you mean --memory? (--help lists all flags)`},
		{args: []string{"-m", "64"}, want: `unknown flag: -m (--help lists all flags)`},
		{args: []string{"--port=9"}, want: `unknown flag: --port (--help lists all flags)`},
		{args: []string{"-z"}, want: `unknown flag: -z (--help lists all flags)`},
		{args: []string{"--memory"}, want: `--memory needs a value: --memory SIZE`},
		{args: []string{"start"}, want: `unexpected argument "start": every setting is a flag (--help lists all flags)`},

		{env: []string{"LEASECACHED_MEMORY=1MB"}, want: `LEASECACHED_MEMORY: "1MB" is not a size such as 64MiB or 1GiB; write 1MiB`},
		{env: []string{"LEASECACHED_EPHEMERAL=2"}, want: `LEASECACHED_EPHEMERAL: "2" is neither true nor false`},

		{file: `memory = "1MB"`, want: `memory in FILE, line 1: "1MB" is not a size such as 64MiB or 1GiB; write 1MiB`},
		{file: `memroy = "1GiB"`, want: `configuration file FILE, line 1: unknown key "memroy"; did you mean memory?`},
		{file: "[node]\nshards = 1", want: `configuration file FILE, line 1: the file has no sections; remove [node]`},
		{file: `config = "other"`, want: `configuration file FILE, line 1: unknown key "config"`},
		{file: `shards = [1]`, want: `configuration file FILE, line 1: shards takes one value, not an array`},
		{file: `shards = 1.5`, want: `configuration file FILE, line 1: shards takes a string, a whole number or a boolean`},
		{file: `lease-only = "a"`, want: `configuration file FILE, line 1: lease-only takes an array of strings: write lease-only = ["a"]`},
		{file: "shards = 1\nshards = 2", want: `configuration file FILE, line 2: Key 'shards' has already been defined.`},
		{args: []string{"--config", "/nowhere/at/all"}, want: `configuration file /nowhere/at/all: no such file or directory`},

		{args: []string{"--ephemeral", "--bootstrap-expect", "3"}, want: `--ephemeral and --bootstrap-expect cannot be used together: a member of a cluster must store its votes on disk`},
		{args: []string{"--bootstrap-expect", "3"}, want: `--bootstrap-expect needs --join with the cluster addresses of the nodes: without it this node cannot find them`},
		{args: []string{"--admin", "localhost:11211"}, want: `--listen 127.0.0.1:11211 and --admin localhost:11211 are the same port: use a different port for each`},
		{args: []string{"--data-dir", "--ephemeral"}, want: `--data-dir needs a value: --data-dir DIR`},
		{args: []string{"--data-dir", "~/cache"}, want: `--data-dir: "~/cache" begins with a ~, which only a shell expands: write the full path`},
		{file: `auth-file = "$HOME/users"`, want: `auth-file in FILE, line 1: "$HOME/users" begins with a $, which only a shell expands: write the full path`},
		{args: []string{"--ephemeral", "--data-dir", "d"}, want: `--ephemeral and --data-dir cannot be used together: an ephemeral node stores nothing on disk`},
		{args: []string{"--volatile-intents"}, want: `--volatile-intents has an effect only with --ephemeral: with a data directory intents are durable`},
		{args: []string{"--ephemeral", "--volatile-intents"}, want: `--volatile-intents needs --cluster-id: without a fixed id, writers cannot find their fence rows in the database`},
		{args: []string{"--memory", "8M"}, want: `--memory 8MiB is too small for values of up to 1MiB: use at least 16 times as much, or a smaller --max-item-size`},
		{args: []string{"--listen", "0.0.0.0:11211"}, want: `--listen 0.0.0.0:11211 can be reached from other machines, and nothing is encrypted: use a loopback address, --tls-dir (docs/operate/tls.md), or --insecure if you trust the network`},
	} {
		args := c.args
		path := ""
		if c.file != "" {
			path = writeConfig(t, c.file)
			args = append(args, "--config", path)
		}
		_, err := parse(t, c.env, args...)
		require.Error(t, err, c.want)
		require.Equal(t, c.want, withoutPath(err.Error(), path))
		require.ErrorAs(t, err, new(UsageError), c.want)
	}
}

// Docker's --env-file, the lists of Compose and Kubernetes, and systemd's --flag="value" leave quotes in
// the value. A data directory of such a name would be a relative one, which a new container does not have.
func TestQuotesAreNoPartOfAValue(t *testing.T) {
	t.Chdir(t.TempDir())
	const hint = "; write it without the quotes, which only a shell removes"
	for text, want := range map[string]string{
		`DATA_DIR="/data"`:      `"\"/data\"" is a path that begins with a quote`,
		`DATA_DIR='/data'`:      `"'/data'" is a path that begins with a quote`,
		`MEMORY="512MiB"`:       `"\"512MiB\"" is not a size such as 64MiB or 1GiB`,
		`LEASE_ONLY="user:"`:    `"\"user:\"" is not a key prefix: 1 to 250 bytes without spaces`,
		`ADVERTISE="10.0.0.1"`:  `"\"10.0.0.1\"" is not a host such as 10.0.0.1 or n1.example.com, or a host with a port`,
		`LISTEN="127.0.0.1:80"`: `"\"127.0.0.1:80\"" is not an address such as 127.0.0.1:11211`,
	} {
		name, _, _ := strings.Cut(text, "=")
		_, err := parse(t, []string{"LEASECACHED_" + text})
		require.EqualError(t, err, "LEASECACHED_"+name+": "+want+hint)
	}
	require.NoError(t, os.Mkdir(`"old"`, 0o700))
	c, err := parse(t, nil, `--data-dir="old"`)
	require.NoError(t, err, "a node that has used such a directory goes on")
	require.Equal(t, `"old"`, c.DataDir)
}

// A node whose --advertise no other node can use would join, and then never get ready.
func TestAdvertiseIsAHost(t *testing.T) {
	for _, text := range []string{"10.0.0.1", "10.0.0.1:7", "::1", "fe80::1%eth0", "[::1]:7", "n-1.cache_a", "näher.example", "0.0.0.0", ""} {
		_, err := parse(t, nil, "--advertise="+text)
		require.NoError(t, err, text)
	}
	for _, text := range []string{
		"http://10.0.0.1", "$(POD_IP)", "$POD_IP", "{{ GetPrivateIP }}", "10.0.0.1,10.0.0.2", "10.0.0.1/24", "h # this one",
		"10.0.0.1:", ":7", "10.0.0.1:0", "10.0.0.1:99999", "[::1]",
	} {
		_, err := parse(t, nil, "--advertise="+text)
		require.ErrorContains(t, err, "is not a host such as 10.0.0.1", text)
	}
	for _, text := range []string{"0.0.0.0", "0.0.0.0:7", "::"} {
		_, err := parse(t, nil, "--advertise", text, "--join", "a:1")
		require.EqualError(t, err, "--advertise "+text+" is not an address that other nodes can connect to: use the address of this machine")
	}
}

func TestListsOfAddresses(t *testing.T) {
	want := []string{"a:1", "b:2", "c:3"}
	for _, text := range []string{"a:1,b:2,c:3", "a:1, b:2, c:3", "a:1 b:2 c:3", "a:1,b:2 c:3,"} {
		c, err := parse(t, []string{"LEASECACHED_JOIN=" + text})
		require.NoError(t, err, text)
		require.Equal(t, want, c.Join, text)
	}
	c, err := parse(t, nil, "--join", "a:1, b:2", "--join", "c:3")
	require.NoError(t, err)
	require.Equal(t, want, c.Join)
}

func TestLoopbackRule(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1:1": true, "127.8.8.8:1": true, "localhost:1": true, "[::1]:1": true,
		"0.0.0.0:1": false, ":1": false, "[::]:1": false, "192.168.1.7:1": false, "cache.local:1": false,
	} {
		for _, flag := range []string{"--listen", "--admin"} {
			_, err := parse(t, nil, flag, address)
			require.Equal(t, want, err == nil, "%s %s", flag, address)
			_, err = parse(t, nil, flag, address, "--insecure")
			require.NoError(t, err)
		}
	}
}

// Only this machine can reach a Unix socket, so it needs no --insecure.
func TestUnixSocketOnly(t *testing.T) {
	for _, listen := range []string{"none", ""} {
		c, err := parse(t, nil, "--unix-socket", "/run/s", "--listen", listen)
		require.NoError(t, err)
		require.Equal(t, "none", c.Listen)
	}
}

func TestHelpText(t *testing.T) {
	golden(t, "testdata/help.txt", Help())
	for line := range strings.SplitSeq(Help(), "\n") {
		require.LessOrEqual(t, len(line), helpWidth)
	}
}

const samplePath = "../../../../docs/reference/leasecached.toml"

const sampleHead = `# All keys of leasecached's configuration file, with their defaults. Pass the file with --config.
# Flags take precedence over the environment, and the environment over the file.
`

// sample generates docs/reference/leasecached.toml from the settings. The keys are commented
// out, because a key that is set is compared with the settings of an existing cluster.
func sample() string {
	var b strings.Builder
	b.WriteString(sampleHead)
	for _, g := range groups {
		title := fmt.Sprintf("\n# ---- %s ----\n", g.title)
		for i := range g.settings {
			s := &g.settings[i]
			if !s.inFile() {
				continue
			}
			b.WriteString(title)
			title = ""
			value := s.def
			switch s.kind {
			case quoted, secret:
				value = fmt.Sprintf("%q", s.def)
			case repeated:
				value = "[]"
			}
			fmt.Fprintf(&b, "\n# %s\n#%s = %s\n", s.help, s.name, value)
		}
	}
	return b.String()
}

func TestSampleFile(t *testing.T) {
	golden(t, samplePath, sample())

	// The keys, without their comment signs, have the defaults.
	var live strings.Builder
	for line := range strings.SplitSeq(sample(), "\n") {
		if strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "# ") {
			line = line[1:]
		}
		live.WriteString(line + "\n")
	}
	got, err := settleOne(parseFile("sample", live.String()))
	require.NoError(t, err)
	want, err := resolve(nil)
	require.NoError(t, err)
	for s := range allSettings {
		require.Equal(t, s.inFile(), got.IsGiven(s.name), s.name)
	}
	got.sources, want.sources = nil, nil
	require.Equal(t, want, got)
}

func golden(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(have), "update it with go test ./cmd/leasecached/internal/config -update")
}

func withoutPath(sentence, path string) string {
	if path == "" {
		return sentence
	}
	return strings.ReplaceAll(sentence, path, "FILE")
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := t.TempDir() + "/leasecached.toml"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
