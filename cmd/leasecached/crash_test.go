package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// crashOnRequest runs beside the program. It causes the kind of crash that the test writes to its input.
func crashOnRequest(input io.Reader) {
	switch kind, _ := io.ReadAll(input); string(kind) {
	case "panic":
		panic("requested by the test")
	case "fatal error":
		new(sync.Mutex).Unlock()
	}
}

// withCoreDumps makes the command run with the highest limit for core dumps, in a directory of the test.
func withCoreDumps(t *testing.T, cmd *exec.Cmd) *exec.Cmd {
	t.Helper()
	path, err := filepath.Abs(cmd.Path)
	require.NoError(t, err)
	cmd.Path, cmd.Dir = "/bin/sh", t.TempDir()
	cmd.Args = append([]string{"sh", "-c", `ulimit -c "$(ulimit -Hc)" && exec "$0" "$@"`, path}, cmd.Args[1:]...)
	return cmd
}

// Exit code 2 tells systemd not to restart the node, so a crash must end in another way.
func TestCrashIsNotAWrongSetting(t *testing.T) {
	signals := map[string]os.Signal{"SIGQUIT": syscall.SIGQUIT, "SIGABRT": syscall.SIGABRT}
	for mode, args := range map[string][]string{
		"node":     {"--ephemeral", "--listen", "127.0.0.1:0", "--admin", "none"},
		"stand-in": {"memcached", "-u", "root", "-v", "-l", "127.0.0.1", "-p", "-1"},
	} {
		for _, kind := range []string{"panic", "fatal error", "SIGQUIT", "SIGABRT"} {
			t.Run(mode+"/"+kind, func(t *testing.T) {
				cmd := withCoreDumps(t, program(t, args...))
				cmd.Env = append(cmd.Env, "GOTRACEBACK=")
				input, err := cmd.StdinPipe()
				require.NoError(t, err)
				_, _, log := startProgram(t, cmd)
				if signal, ok := signals[kind]; ok {
					require.NoError(t, cmd.Process.Signal(signal))
				} else {
					_, err = io.WriteString(input, kind)
					require.NoError(t, errors.Join(err, input.Close()))
				}
				require.Regexp(t, `(?ms)^`+kind+`: .*^goroutine \d+`, log(), "the log has the cause and the stacks")
				require.Error(t, cmd.Wait())
				require.Equal(t, syscall.SIGABRT, cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), cmd.ProcessState.String())
				files, err := os.ReadDir(cmd.Dir)
				require.NoError(t, err)
				require.Empty(t, files, "no core dump")
			})
		}
	}
}
