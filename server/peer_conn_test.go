package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
)

// executeLate executes a request that another node sent late, for a disconnected client.
func (n *node) executeLate(t *testing.T, cmd string) string {
	t.Helper()
	got := make(chan string, 1)
	request := internode.Request{Payload: []byte(strings.ReplaceAll(cmd, "\n", "\r\n"))}
	n.commands.ServeLocal(request, func(reply []byte, _ bool, err error) {
		if err != nil {
			reply = []byte(err.Error())
		}
		got <- string(reply)
	})
	select {
	case s := <-got:
		return s
	case <-time.After(5 * time.Second):
		return "waits"
	}
}

// The schedules are at type peerConn of package command. No late or repeated request lets a reader get a value
// that an acknowledged writer has replaced, or opens a key with an open intent.
func TestLateLeaseVerbs(t *testing.T) {
	nodes := startNodes(t, 2, 2, nil)
	p := dial(t, nodes[0].Server)
	late := []string{
		"lg K v\n", "lg K v D\n", "lg K v S\n", "ls K 3 L$OLD Gt\nold\n", "ls K 3 L$OLD Gt D\nold\n", "lease-set K $OLD 0 0 3\nold\n", "ld K\n", "ld K S60\n",
		"lw K F e60000 Unonce\n", "lw K F e60000\n", "lw K B e1000\n", "lc K L$INTENT\n", "la K L$INTENT\n", "la K L$OLD\n", "lf K L$INTENT\n", "lf K L$OLD\n", "lt t\n",
	}
	moments := []string{"after the invalidation", "while the new value is loaded", "after its fill", "under an intent", "after the intent"}
	for n, cmd := range late {
		for m, moment := range moments {
			key := keysOf(fmt.Sprintf("l%d-%d-", n, m), 1, 2, 1)[0]
			why := fmt.Sprintf("%q %s", cmd, moment)
			ask := func(form string, args ...any) string { return p.exchange(fmt.Sprintf(form, args...)) }

			old := p.lease(key) // its holder has read the old value, and is slow
			intent := tokenOf(t, strings.TrimSpace(ask("lw %s F e60000 Unonce\n", key)))
			cmd := strings.NewReplacer("K", key, "$OLD", old, "$INTENT", intent).Replace(cmd)
			if m == 3 {
				other := tokenOf(t, strings.TrimSpace(ask("lw %s F e60000\n", key)))
				require.Contains(t, ask("lc %s L%s\n", key, intent), "HD", why)
				nodes[1].executeLate(t, cmd)
				require.Contains(t, ask("lg %s p v\n", key), "QU", why)
				require.Contains(t, ask("lg %s v D\n", key), "QU", why)
				require.Contains(t, ask("lc %s L%s\n", key, other), "HD", why)
			} else {
				require.Contains(t, ask("lc %s L%s\n", key, intent), "HD", why)
			}
			if m == 0 || m == 4 {
				nodes[1].executeLate(t, cmd)
			}
			require.NotContains(t, ask("lg %s p v S\n", key), "old", why)
			fill := ask("lg %s v\n", key)
			if m == 1 {
				nodes[1].executeLate(t, cmd)
			}
			if strings.HasPrefix(fill, "LE ") {
				ask("ls %s 3 L%s Gt\nnew\n", key, tokenOf(t, strings.TrimSpace(fill)))
			}
			if m == 2 {
				nodes[1].executeLate(t, cmd)
			}
			require.NotContains(t, ask("lg %s p v S\n", key)+ask("get %s\n", key)+ask("mg %s v\n", key), "old", why)
		}
	}
}
