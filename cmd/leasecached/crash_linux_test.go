package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCoreDumpsOnlyOnRequest(t *testing.T) {
	// coreSettings returns the limit and the filter of a process.
	coreSettings := func(pid int) (limit []string, filter string) {
		limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
		require.NoError(t, err)
		mask, err := os.ReadFile(fmt.Sprintf("/proc/%d/coredump_filter", pid))
		require.NoError(t, err)
		return regexp.MustCompile(`Max core file size +(\w+) +(\w+)`).FindStringSubmatch(string(limits))[1:], string(mask)
	}
	inheritedLimit, inheritedFilter := coreSettings(os.Getpid())
	hard := inheritedLimit[1]
	for traceback, want := range map[string]struct{ limit, filter string }{
		"":      {"0", "00000000\n"},
		"crash": {hard, inheritedFilter},
	} {
		cmd := withCoreDumps(t, nodeIn(t, t.TempDir()))
		cmd.Env = append(cmd.Env, "GOTRACEBACK="+traceback)
		_, _, log := startProgram(t, cmd)
		limit, filter := coreSettings(cmd.Process.Pid)
		require.Equal(t, []string{want.limit, hard}, limit, traceback)
		require.Equal(t, want.filter, filter, traceback)
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		text := log()
		require.NoError(t, cmd.Wait(), text)
	}
}

// The first process of a container cannot kill itself with SIGABRT. It must still end with a failure.
func TestCrashAsFirstProcess(t *testing.T) {
	container := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	probe := program(t, "--version")
	probe.SysProcAttr = container
	if err := probe.Run(); errors.Is(err, syscall.EPERM) {
		t.Skip("needs the right to make a PID namespace")
	}
	cmd := nodeIn(t, t.TempDir())
	cmd.SysProcAttr = container
	_, _, log := startProgram(t, cmd)
	require.NoError(t, cmd.Process.Signal(syscall.SIGQUIT))
	require.Contains(t, log(), "SIGQUIT: quit")
	require.Error(t, cmd.Wait())
	require.Equal(t, 128+int(syscall.SIGABRT), cmd.ProcessState.ExitCode())
}
