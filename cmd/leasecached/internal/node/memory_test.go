package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryOfTheContainer(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		available int64
		args      []string
		memory    int64
		log       string
	}{
		"room for the default":       {available: 1400 * mib, memory: 1024 * mib},
		"a small container":          {available: 512*mib + 5, memory: 384 * mib, log: "using less\" wanted=1GiB memory=384MiB available=512MiB by=/limit"},
		"a tiny one":                 {available: 8 * mib, memory: 16 * mib, log: "memory=16MiB"},
		"chosen, with enough room":   {available: 512 * mib, args: []string{"--memory", "400MiB"}, memory: 400 * mib},
		"chosen, more than there is": {available: 512 * mib, args: []string{"--memory", "1GiB"}, memory: 1024 * mib, log: "memory=1GiB available=512MiB by=/limit should_be=384MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness()
			h.available = func() (int64, string, error) { return c.available, "/limit", nil }
			require.NoError(t, h.start(t, append(c.args, "--ephemeral", "--listen", "127.0.0.1:0")...)())
			require.Equal(t, c.memory, h.Config.Memory)
			if c.log == "" {
				require.NotContains(t, h.stderr.String(), "container")
			}
			require.Contains(t, h.stderr.String(), c.log)
		})
	}
}

func TestCheckConfigWarnsOfMemory(t *testing.T) {
	h := newHarness()
	h.available = func() (int64, string, error) { return 512 << 20, "/limit", nil }
	require.Zero(t, h.Main([]string{"--ephemeral", "--memory", "1GiB", "--check-config"}))
	require.Regexp(t, `(?m)^# warning: .*--memory is too large.* should_be=384MiB$`, h.stdout.String())
}
