package docs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestRecipeForProduction runs the commands of the page as they are, on a loopback address of its own.
func TestRecipeForProduction(t *testing.T) {
	const page = "install/production.md"
	dsn := startPostgres(t, "wal_level=logical")
	if dsn == "" {
		t.SkipNow()
	}
	dir := t.TempDir()
	elsewhere := strings.NewReplacer("127.0.0.1", fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)))
	const connect = `c, err := client.New(client.Options{Addr: "127.0.0.1:11211", Fencer: fence})`
	code := replaceOnce(t, programOfTheGuide(t)[2], connect, codeBlocks(t, page, "go")[0])
	code = replaceOnce(t, code, `"log"`, `"log"; "github.com/leasecache/leasecache/client/clienttls"`)
	require.NoError(t, os.WriteFile(dir+"/shop.go", []byte(elsewhere.Replace(code)), 0o600))
	out, err := exec.Command("go", "build", "-o", dir+"/shop", dir+"/shop.go").CombinedOutput()
	require.NoError(t, err, "%s", out)
	path := filepath.Dir(process.Binary(t, "leasectl")) + ":" + filepath.Dir(process.Binary(t, "leasecached")) + ":" + os.Getenv("PATH")

	script := replaceOnce(t, strings.Join(codeBlocks(t, page, "sh"), ""), "go build\n", "until leasectl status | grep 'followers alive: 2'; do sleep 1; done\n")
	script = replaceOnce(t, script, "  # followers alive", "|| true #") // doctor also finds a busy machine
	script += "until leasectl status | grep 'followers alive: 1'; do sleep 1; done\n"
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", `trap 'tail *.log; kill -9 $(jobs -p) || true' EXIT; psql "$DATABASE_URL" -c "$SCHEMA"; `+elsewhere.Replace(script))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+path, "DATABASE_URL="+dsn, "LEASECTL_POSTGRES="+dsn,
		"SCHEMA="+codeBlocks(t, "guide.md", "sql")[0])
	out, err = cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "Annie, cached: true")
}
