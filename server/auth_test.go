package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

const maxFailedLogins = 10

func writeUsers(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func login(user, password string) string {
	return fmt.Sprintf("set auth 0 0 %d\n%s %s\n", len(user)+1+len(password), user, password)
}

func TestCommandsNeedALogin(t *testing.T) {
	s := start(t, func(c *Config) { c.AuthFile = writeUsers(t, "ann:secret\nbob:two words\n") })
	p := dial(t, s)
	for _, request := range []string{"get foo", "version", "lg key v", "ld key", "lw key F", "lm now", "stats all", "flush_all", "mg key v", "verbosity 1"} {
		p.send(request + "\n")
		p.expect("CLIENT_ERROR unauthenticated")
	}
	p.send(login("ann", "secreT") + login("ann", "secre") + login("ann", "") + login("ann:secret", "") + login("bob", "two"))
	for range 5 {
		p.expect("CLIENT_ERROR authentication failure")
	}
	require.Zero(t, s.Snapshot().Commands)

	// Commands may follow the valid login in the same packet.
	p.send(login("bob", "two words") + "set k 0 0 1\nx\nget k auth\n")
	p.expect("STORED", "STORED", "VALUE k 0 1", "x", "END")
	require.EqualValues(t, 6, s.Snapshot().Logins)
	require.EqualValues(t, 5, s.Snapshot().BadLogins)
	p.send("stats\n")
	seen := map[string]bool{}
	for line := p.line(); line != "END"; line = p.line() {
		seen[line] = true
	}
	require.True(t, seen["STAT auth_cmds 6"])
	require.True(t, seen["STAT auth_errors 5"])
}

func TestFailedLoginsCloseTheConnection(t *testing.T) {
	process.NeedsTime(t)
	s := start(t, func(c *Config) { c.AuthFile = writeUsers(t, "ann:secret") })
	p := dial(t, s)
	p.send(strings.Repeat(login("ann", "guess"), maxFailedLogins-1) + login("ann", "secret") + "mn\n")
	for range maxFailedLogins - 1 {
		p.expect("CLIENT_ERROR authentication failure")
	}
	p.expect("STORED", "MN")

	p = dial(t, s)
	p.send(strings.Repeat(login("ann", "guess"), maxFailedLogins))
	for range maxFailedLogins {
		p.expect("CLIENT_ERROR authentication failure")
	}
	p.expectClose()
	require.EqualValues(t, 1, s.Snapshot().Foreign["no login"])
}

func TestConnectionWithoutLoginIsClosed(t *testing.T) {
	s := start(t, func(c *Config) { c.AuthFile = writeUsers(t, "ann:secret") })
	for wire, reason := range map[string]string{
		"mn\n": "no login", "\x80\x01\x00\x00": "binary", "GET / HTTP/1.1\nHost: here\n\n": "http", strings.Repeat("x", 2500): "no login",
	} {
		before := s.Snapshot().Foreign[reason]
		p := dial(t, s)
		p.send(wire)
		_, err := io.Copy(io.Discard, p.nc)
		if err != nil {
			require.ErrorContains(t, err, "reset") // the client had sent more
		}
		require.Equal(t, before+1, s.Snapshot().Foreign[reason], reason)
	}
}

// The buffer grows with what arrives, until it holds the largest login.
func TestLongLogin(t *testing.T) {
	s := start(t, func(c *Config) { c.AuthFile = writeUsers(t, "ann:secret") })
	p := dial(t, s)
	p.send(login("ann", strings.Repeat("x", 16384-4)))
	p.expect("CLIENT_ERROR authentication failure")
	p.send(login("ann", strings.Repeat("x", 16384-3)))
	p.expect("CLIENT_ERROR auth token too long")
}

// A cut-off fill releases its lease, but not without a login.
func TestCutOffFillBeforeLoginHasNoEffect(t *testing.T) {
	s := start(t, func(c *Config) { c.AuthFile = writeUsers(t, "ann:secret") })
	holder, stranger := dial(t, s), dial(t, s)
	holder.send(login("ann", "secret"))
	holder.expect("STORED")
	token := holder.lease("k")
	// Once the command line is cut off, and once its data.
	stranger.send("ls k 100 L" + token)
	stranger.nc.(interface{ CloseWrite() error }).CloseWrite()
	stranger.expectClose()
	stranger = dial(t, s)
	stranger.send("set k 0 0 100\nls k 100 L" + token + "\nhalf")
	require.NoError(t, stranger.nc.(interface{ CloseWrite() error }).CloseWrite())
	stranger.expectClose()
	holder.send("ls k 1 L" + token + "\nx\n")
	holder.expect("HD")
}

func TestReloadUsers(t *testing.T) {
	path := writeUsers(t, "ann:old\n")
	s := start(t, func(c *Config) { c.AuthFile = path })
	in := dial(t, s)
	in.send(login("ann", "old"))
	in.expect("STORED")
	require.NoError(t, os.WriteFile(path, []byte("ann:new\n"), 0o600))
	require.NoError(t, s.ReloadUsers())
	p := dial(t, s)
	p.send(login("ann", "old") + login("ann", "new"))
	p.expect("CLIENT_ERROR authentication failure", "STORED")
	in.send("mn\n")
	in.expect("MN")

	require.NoError(t, os.WriteFile(path, []byte("broken"), 0o600))
	require.ErrorContains(t, s.ReloadUsers(), "line 1 is not user:password")
	p = dial(t, s)
	p.send(login("ann", "new"))
	p.expect("STORED")
	require.NoError(t, start(t, nil).ReloadUsers(), "without an authentication file")
}
