package install

import (
	"bytes"
	"debug/buildinfo"
	"debug/elf"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func archives(t *testing.T) []string {
	paths, _ := filepath.Glob(repository + "bin/dist/leasecache_*.tar.gz")
	require.NotEmpty(t, paths, "run make package")
	return paths
}

func version(t *testing.T) string { return strings.Split(filepath.Base(archives(t)[0]), "_")[1] }

// TestArchives also covers the platforms whose programs cannot run here.
func TestArchives(t *testing.T) {
	t.Parallel()
	cleanRoot(t)
	for _, path := range archives(t) {
		name := strings.TrimSuffix(filepath.Base(path), ".tar.gz")
		platform := strings.Split(name, "_")[2:]
		for _, program := range []string{"leasecached", "leasectl"} {
			binary, err := exec.Command("tar", "-xzOf", path, name+"/bin/"+program).Output()
			require.NoError(t, err)
			require.True(t, bytes.Contains(binary, []byte("v"+version(t)+"\x00")), "%s of %s has no version", program, name)
			info, err := buildinfo.Read(bytes.NewReader(binary))
			require.NoError(t, err)
			require.Subset(t, info.Settings, []debug.BuildSetting{{Key: "GOOS", Value: platform[0]}, {Key: "GOARCH", Value: platform[1]}})
			if platform[0] == "linux" {
				file, err := elf.NewFile(bytes.NewReader(binary))
				require.NoError(t, err)
				require.Nil(t, file.Section(".interp"), "%s of %s is not static", program, name)
			}
		}
	}
}
