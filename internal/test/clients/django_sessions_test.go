package clients

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestDjangoKeepsItsVisitorsWhileNodesDie(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	tools := os.Getenv("LEASECACHE_PYTHON_BIN")
	if tools == "" {
		absent(t, "Django", "Python with django in LEASECACHE_PYTHON_BIN")
		return
	}
	c := process.StartCluster(t, slices.Repeat([]process.Options{{Flags: []string{"--shards", "16", "--session-ttl", "6s"}}}, 3)...)
	awaitBackups := func() {
		c.AwaitEven()
		c.AwaitVoters()
		said, err := command(t, time.Minute, process.Binary(t, "leasectl"), "--server", c.Admin(0),
			"durable", "add", ":1:django.contrib.sessions.cache", ":1:pages:").CombinedOutput()
		require.NoError(t, err, "%s", said)
	}
	awaitBackups()
	site := command(t, 10*time.Minute, tools+"/python", "-B", "testdata/leases/django_sessions.py")
	site.Env = append(site.Environ(), "PYTHONPATH=../../../client/django", "CLUSTER="+c.Listen(0)+","+c.Listen(1)+","+c.Listen(2))
	var log bytes.Buffer
	site.Stderr = &log
	faults, err := site.StdinPipe()
	require.NoError(t, err)
	output, err := site.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, site.Start())
	lines := bufio.NewScanner(output)
	lines.Scan()
	for node := range c.Nodes {
		time.Sleep(time.Second)
		require.NoError(t, c.Nodes[node].Kill())
		fmt.Fprintln(faults, node)
		c.Await("the takeover", func() error {
			owned, err := c.Owned(node, (node+1)%len(c.Nodes))
			if len(owned) > 0 {
				return errors.New("the dead node has shards")
			}
			return err
		})
		c.Start(node)
		awaitBackups()
	}
	time.Sleep(time.Second)
	require.NoError(t, faults.Close())
	lines.Scan()
	t.Log(lines.Text())
	require.NoError(t, site.Wait(), "%s", &log)
}
