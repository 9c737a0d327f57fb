package config

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarningsOfReadableSecrets(t *testing.T) {
	dir, token := t.TempDir(), "lcjoin1.0.e30."+strings.Repeat("A", 43)
	config, key := filepath.Join(dir, "config"), filepath.Join(dir, "ca.key")
	for _, path := range []string{config, key} {
		require.NoError(t, os.WriteFile(path, []byte(`join-token = "`+token+`"`), 0o600))
	}
	warnings := func(environ []string, args ...string) string {
		cfg, _, err := Read(args, environ, "")
		require.NoError(t, err)
		var log strings.Builder
		cfg.WarnReadableSecrets(slog.New(slog.NewTextHandler(&log, nil)))
		require.NotContains(t, log.String(), token)
		return log.String()
	}
	require.Empty(t, warnings([]string{"LEASECACHED_JOIN_TOKEN=" + token}))
	require.Contains(t, warnings(nil, "--join-token="+token), "process list")
	require.Empty(t, warnings(nil, "--config", config, "--tls-dir", dir))
	for _, path := range []string{config, key} {
		require.NoError(t, os.Chmod(path, 0o644))
		require.Contains(t, warnings(nil, "--config", config, "--tls-dir", dir), path)
	}
}

func TestMistakesDoNotShowTheJoinToken(t *testing.T) {
	secret := strings.Repeat("A", 43)
	for _, line := range []string{`join-token = %s`, `join-token: %s`, `join-token = "%s`, `join_token = "%s"`, `join-token = ["%s"]`, `%s`} {
		_, _, err := Read([]string{"--config", writeConfig(t, fmt.Sprintf(line, "lcjoin1.0.e30."+secret))}, nil, "")
		require.Error(t, err, line)
		require.NotRegexp(t, secret+"|not a join token", err.Error(), line)
	}
}

// What --check-config prints is a configuration file with the same settings.
func TestInForceIsAFile(t *testing.T) {
	path := writeConfig(t, "data-dir = \"/new\"\nshards = 8\nmemory = \"64MiB\"\nlease-only = [\"a:\", \"b:\"]\n")
	want, err := parse(t, []string{"LEASECACHED_SHARDS=16"}, "--config", path, "--shards=32", "--insecure")
	require.NoError(t, err)
	got, err := parse(t, nil, "--config", writeConfig(t, want.InForce()))
	require.NoError(t, err)
	want.sources, got.sources, want.File, got.File = nil, nil, "", ""
	require.Equal(t, want, got)
}

func TestNoErrorRepeatsThePasswordInAnAddress(t *testing.T) {
	file := filepath.Join(t.TempDir(), "leasecached.toml")
	for _, name := range []string{"listen", "admin", "health", "cluster", "advertise", "join"} {
		for _, addr := range []string{"tcp://ann:secret@host:1", "ann:secret,secret@host", ":secret@host:1"} {
			for _, line := range []string{name + " = " + addr, name + ` = "` + addr + `"`} {
				require.NoError(t, os.WriteFile(file, []byte(line), 0o600))
				for _, args := range [][]string{{"--" + name, addr}, {addr}, {"--config", file}} {
					_, _, err := Read(args, nil, "")
					require.ErrorContains(t, err, "xxxxx@host")
					require.NotContains(t, err.Error(), "secret")
				}
			}
		}
	}
}
