package archtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// layers orders the top-level folders, the lowest first. A package may import packages of its own
// folder and of lower layers. Only internal/test may import from every layer; the rules of
// TestImports say which packages may import it.
var layers = [][]string{
	{"internal"},
	{"lease", "protocol", "shard"},
	{"server"},
	{"client"}, // above server, because client/clienttest starts one
	{"docs"},
	{"cmd"},
}

func TestImportsRunDownwards(t *testing.T) {
	g, err := load(module + "/...")
	require.NoError(t, err)
	require.Empty(t, g.upwardImports(),
		"a folder may import only lower layers. Move the package, or pass what it needs through its options")
}

// The picture in client/DESIGN.md, from the bottom.
func TestClientHasLayers(t *testing.T) {
	g, err := load(module + "/client/...")
	require.NoError(t, err)
	order := []string{
		"/internal/base", "/internal/scope", "/internal/admission", "/internal/conn", "/internal/claims", "/internal/routing", "/internal/deps",
		"/internal/local", "/internal/plain", "/internal/fencing", "/internal/hook",
		"", "/sqlcache/internal/track", "/sqlcache/internal/barrier", "/sqlcache/internal/connector", "/sqlcache/internal/sqldriver",
		"/cache", "/pagecache",
	}
	for i, lower := range order {
		imports := g[module+"/client"+lower].imports
		require.NotEmpty(t, imports, lower)
		for _, higher := range order[i+1:] {
			require.NotContains(t, imports, module+"/client"+higher, "client%s imports a higher layer", lower)
		}
		if i > slices.Index(order, "") {
			require.NotContains(t, imports, module+"/client/internal/routing", "client%s skips the layers below it", lower)
		}
	}
}

func TestUpwardImportsAreFound(t *testing.T) {
	imports := func(paths ...string) node {
		n := node{imports: []string{"fmt"}}
		for _, p := range paths {
			n.imports = append(n.imports, module+"/"+p)
		}
		return n
	}
	g := graph{
		module + "/internal/peer":        imports("internal/tick", "shard"),
		module + "/internal/test/system": imports("client", "internal/peer"),
		module + "/lease":                imports("protocol"),
		module + "/server":               imports("server/owner", "lease", "internal/peer"),
		module + "/tools":                imports(),
	}
	require.Equal(t, []string{
		"internal/peer → shard",
		"lease → protocol",
		"tools is in no layer",
	}, g.upwardImports())
}

// upwardImports returns the imports within the module that break the order of layers.
func (g graph) upwardImports() []string {
	var out []string
	for path, n := range g {
		from, ok := strings.CutPrefix(path, module+"/")
		if !ok || under("internal/test", from) {
			continue
		}
		folder, layer := layerOf(from)
		if layer < 0 {
			out = append(out, from+" is in no layer")
			continue
		}
		for _, imported := range n.imports {
			to, ok := strings.CutPrefix(imported, module+"/")
			if toFolder, toLayer := layerOf(to); ok && toFolder != folder && toLayer >= layer {
				out = append(out, fmt.Sprintf("%s → %s", from, to))
			}
		}
	}
	slices.Sort(out)
	return out
}

// layerOf returns the folder of a package and its index in layers, or -1. The path is relative to the module.
func layerOf(path string) (folder string, layer int) {
	folder, _, _ = strings.Cut(path, "/")
	return folder, slices.IndexFunc(layers, func(folders []string) bool { return slices.Contains(folders, folder) })
}
