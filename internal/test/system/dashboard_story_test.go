package system

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// counter is the expression for a figure of the card of leases, intents and doubts.
func counter(label string) string {
	return fmt.Sprintf("[...document.querySelectorAll('#pending dt')].find((dt) => dt.textContent == %q).nextSibling.textContent", label)
}

func TestDashboardTellsAStory(t *testing.T) {
	process.NeedsTime(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	p := process.Start(t, process.Options{})
	b.Open(p.URL("/"))

	t.Log("an empty node offers a first step")
	b.Shows("#first-step", "connect to "+p.Listen)
	b.Shows("#first-step .command", "leasectl --server "+p.Admin+" bench")

	t.Log("a rejected fill has its reason")
	old := tokenOf(t, sendTo(t, p, "lg price:7 v e60000"))
	b.Await("!$('#first-step')")
	b.Type("#key", "price:7"+browser.Enter)
	b.Shows("#inspected", "held by 127.0.0.1:")
	sendTo(t, p, "ld price:7")
	require.Contains(t, sendTo(t, p, fmt.Sprintf("ls price:7 3 L%d\r\nold", old)), "NS ri")
	b.Shows("#story .warning", "The fill was not stored: the key was invalidated or changed during the load")
	b.Shows("#inspected", "Leasenone")
	sendTo(t, p, fmt.Sprintf("ls price:7 3 T60 L%d\r\nnew", tokenOf(t, sendTo(t, p, "lg price:7 v"))))
	b.Shows("#story", "expires after 1 min")
	require.Equal(t, "granted invalidated voided rejected granted filled",
		b.Eval("[...document.querySelectorAll('#story strong')].map((e) => e.textContent).join(' ')"))
	require.Regexp(t, `^\d\d:\d\d:\d\d\.\d{3}rejected127\.0\.0\.1:\d+`, b.Eval("$('#story .warning').textContent"))
	b.Shows("#story .command", "leasectl --server "+p.Admin+" trace price:7")

	t.Log("later events do not push the rejection out")
	for range 20 {
		sendTo(t, p, "ld price:7")
	}
	sendTo(t, p, fmt.Sprintf("ls price:7 3 T60 L%d\r\nnew", tokenOf(t, sendTo(t, p, "lg price:7 v"))))
	b.Type("#key", "price:7"+browser.Enter)
	b.Await("document.querySelectorAll('#story tbody tr').length == 13")
	b.Shows("#story tbody tr", "rejected")

	t.Log("the story stays when the node forgets it")
	var flood strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&flood, "ld other:%d q\r\n", i)
	}
	require.Equal(t, []string{"MN"}, send(t, dial(t, p.Listen), flood.String()+"mn\r\n", 1))
	require.NotContains(t, leasectl(t, p, "trace", "price:7"), "rejected")
	b.Shows("#story", "Earlier events may be missing")
	b.Shows("#story .warning", "The fill was not stored")

	t.Log("a pasted space is left out, unless it belongs to the key")
	b.Type("#key", "\u200bprice:7 "+browser.Enter)
	b.Shows("#spaces", "left out")
	b.Shows("#inspected", "Keyprice:7A reader getsa hit")
	b.Type("#key", "price:7 "+browser.Enter)
	b.Shows("#spaces button", `"price:7 "`)
	b.Eval("$('#spaces button').click()")
	b.Shows("#inspected", `Key"price:7 "A reader getsa miss`)

	t.Log("only live leases count")
	tokenOf(t, sendTo(t, p, "lg short v e100"))
	tokenOf(t, sendTo(t, p, "lg flushed:1 v e60000"))
	tokenOf(t, sendTo(t, p, "lg long v e60000"))
	b.Await(counter("Leases") + " == 2")
	b.Type("#key", "flushed:1"+browser.Enter)
	b.Shows("#inspected", "held by")
	leasectl(t, p, "flush", "--prefix", "flushed:")
	b.Await(counter("Leases") + " == 1")
	b.Shows("#inspected", "a miss, and the lease to fill the key")

	t.Log("a doubt has its cure")
	long := strings.Repeat("k", 250)
	tokenOf(t, sendTo(t, p, "lw "+long+" F e100"))
	b.Await(counter("Keys in doubt") + " == 1")
	b.Shows("#findings", "leasectl --server "+p.Admin+" fence run --all")
	require.Contains(t, strings.Join(strings.Fields(leasectl(t, p, "top")), " "), "leasectl --server "+p.Admin+" fence run")
	b.Type("#key", long+browser.Enter)
	b.Shows("#story", "the key waits for a fence")

	t.Log("a long key fits a phone")
	b.Phone(375)
	b.Shows("#pending button.key", long)
	b.Await("document.documentElement.scrollWidth == 375 && $('#pending tbody tr').offsetHeight < 60")

	t.Log("a page that comes back paused has data")
	b.Eval("$('#pause').click()")
	b.Shows("#verdict", "Paused since")
	b.Open(p.URL("/healthz"))
	b.Eval("history.back()")
	b.Shows("#nodes", p.Listen)

	t.Log("the story outlives the node")
	b.Eval("$('#pause').checked = false")
	b.Type("#key", "short"+browser.Enter)
	b.Shows("#story", "granted")
	require.NoError(t, p.Kill())
	b.Shows("#inspected", "does not reply")
	b.Shows("#story", "granted")
}

func TestDashboardAfterLosses(t *testing.T) {
	process.NeedsCluster(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	few := process.Options{Flags: []string{"--shards", "12"}}
	c := process.StartCluster(t, few, few, few)
	c.AwaitEven()
	c.AwaitVoters()
	b.Open(c.Nodes[0].URL("/"))
	const shaded = "$('#requests .gap').getBBox().width"

	t.Log("the charts mark what a restart has taken")
	b.Await("$('#requests path.accent')?.getBBox().width >= 2")
	require.NoError(t, c.Nodes[2].Stop())
	b.Shows("#left-out", "lack n3, which does not reply")
	b.Await("$('#requests .gap').getBBox().x + " + shaded + " == 0")
	c.Start(2)
	b.Shows("#left-out", "lack n3, which started at")
	b.Await(shaded + " > 0 && $('#requests .gap').getBBox().x + " + shaded + " < 0")

	t.Log("without a majority, a key's owner is explained")
	c.AwaitEven()
	keyOn := func(node int) string {
		owned, err := c.Owned(node, 0)
		require.NoError(t, err)
		for i := 0; ; i++ {
			if key := fmt.Sprint("k", i); int(shard.OfHash(shard.Hash([]byte(key)), 12)) == owned[0] {
				return key
			}
		}
	}
	own, lost := keyOn(0), keyOn(1)
	require.NoError(t, c.Nodes[1].Kill())
	require.NoError(t, c.Nodes[2].Kill())
	b.Type("#key", lost+browser.Enter)
	b.Shows("#inspected", "its owner n2 is down")
	out, _ := exec.Command(process.Binary(t, "leasectl"), "--server", c.Admin(0), "inspect", lost).CombinedOutput()
	require.Contains(t, string(out), "its owner n2 is down")
	require.NotContains(t, string(out), "ask that node")
	b.Type("#key", own+browser.Enter)
	b.Shows("#inspected", "its owner n1 has no session")

	t.Log("nothing outlives the node that serves the page")
	require.NoError(t, c.Nodes[0].Kill())
	b.Shows("#verdict", "No news since")
	b.Shows("#inspected", "does not reply")
}
