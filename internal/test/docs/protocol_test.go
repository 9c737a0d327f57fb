package docs

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The programs in docs/reference/protocol-examples.md are the files that internal/test/clients runs.
func TestProgramsOfTheProtocol(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/protocol-examples.md")
	require.NoError(t, err)
	for file, language := range map[string]string{"leases.py": "python", "leases.mjs": "js"} {
		program, err := os.ReadFile("../../../docs/examples/" + file)
		require.NoError(t, err)
		require.Contains(t, string(page), "```"+language+"\n"+string(program)+"```\n", "copy docs/examples/%s to the page", file)
	}
}
