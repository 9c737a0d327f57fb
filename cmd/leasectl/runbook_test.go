package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A person on call pastes these commands.
func TestCommandsOfTheRunbookExist(t *testing.T) {
	page, err := os.ReadFile("../../docs/runbook.md")
	require.NoError(t, err)
	manual, err := os.ReadFile("../../docs/operate/leasectl.md")
	require.NoError(t, err)
	production, err := os.ReadFile("../../docs/install/production.md")
	require.NoError(t, err)
	_, checklist, found := strings.Cut(string(production), "\n## Before production\n")
	require.True(t, found)
	_, commands, _ := strings.Cut(string(manual), "\n") // the title is no command
	page = append(page, commands+checklist...)
	lines := regexp.MustCompile("leasectl [^`#\n]+").FindAllString(strings.ReplaceAll(string(page), "PEAK", "1"), -1)
	require.NotEmpty(t, lines)
	for _, line := range lines {
		root := newRoot()
		root.InitDefaultCompletionCmd()
		c, rest, err := root.Find(strings.Fields(line)[1:])
		require.NoError(t, err, line)
		require.NoError(t, c.ParseFlags(rest), line)
		if len(rest) > 0 { // otherwise the page only names the command
			require.NoError(t, c.ValidateArgs(c.Flags().Args()), line)
		}
	}
}
