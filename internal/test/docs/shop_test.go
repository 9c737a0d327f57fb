package docs

import (
	"bufio"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/process"
)

// startWebshop returns the address that the example shop prints.
func startWebshop(t *testing.T, dsn, node string) string {
	program := filepath.Join(t.TempDir(), "webshop")
	run(t, "go", "build", "-o", program, "../../../docs/examples/shop/webshop")
	shop := exec.CommandContext(t.Context(), program, "-listen", "127.0.0.1:0", "-cache", node)
	shop.Env = append(os.Environ(), "DATABASE_URL="+dsn)
	shop.Stderr = t.Output()
	out, err := shop.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, shop.Start())
	t.Cleanup(func() { _ = shop.Wait() }) // it was killed
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	words := strings.Fields(line)
	return words[len(words)-1]
}

func TestExampleShopBesideTheGuide(t *testing.T) {
	dsn := startPostgres(t)
	if dsn == "" {
		t.SkipNow()
	}
	b := browser.Start(t)
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(codeBlocks(t, "guide.md", "sql")[0])
	require.NoError(t, err)
	node := process.Start(t, process.Options{})
	address := startWebshop(t, dsn, node.Listen)

	const isHit = `$("#source").textContent == "This page came from the cache."`
	b.Open(address)
	require.Equal(t, "120 cents, 50 in stock", b.Eval(`$("#price").textContent`))
	require.Equal(t, false, b.Eval(isHit))
	for end := time.Now().Add(time.Minute); b.Eval(isHit) != true; b.Open(address) {
		require.True(t, time.Now().Before(end), "%s", b.Eval("document.body.innerText"))
	}
	b.Eval(`($("input").value = 150, $("#change").click())`)
	b.Await(`$("#price")?.textContent.startsWith("150 cents") && $("#source")?.textContent.includes("did not come from the cache")`)
	b.Eval(`$("#add").click()`)
	b.Await(`$(".item")?.textContent == "1 × Pencil at 150 cents"`)
	require.Empty(t, b.Errors())

	// The guide finds the same fence and its own tables, and the shop starts after the guide too.
	run(t, process.Binary(t, "leasectl"), "--server", node.Admin, "fence", "install", "--postgres", dsn)
	b.Open(startWebshop(t, dsn, node.Listen))
	require.Equal(t, "150 cents, 50 in stock", b.Eval(`$("#price").textContent`))
	var cents int
	require.NoError(t, db.QueryRow("SELECT cents FROM product").Scan(&cents))
	require.Equal(t, 120, cents)
}
