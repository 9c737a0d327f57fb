package clients

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// TestPackages runs the checks of the packages for Django and Node against one node, and against a cluster in which a node hangs.
func TestPackages(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	tools := os.Getenv("LEASECACHE_PYTHON_BIN")
	if tools == "" {
		absent(t, "Django", "Python with django, pymysql and pymemcache in LEASECACHE_PYTHON_BIN")
		return
	}
	for _, program := range [][]string{{tools + "/python", "django_checks.py"}, {"node", "node_checks.mjs"}} {
		t.Run(program[1], func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			node := process.Start(t, process.Options{})
			said, err := command(t, time.Minute, process.Binary(t, "leasectl"), "--server", node.Admin, "durable", "add", "shop:1:quota:").
				CombinedOutput()
			require.NoError(t, err, "%s", said)
			s.env = append(s.env, "ADDRESS="+node.Listen)
			s.env = append(s.env, "FULL="+startFullNode(t))
			for variable, kind := range map[string]*database.Kind{"MARIADB_PORT": database.MariaDB, "MYSQL_PORT": database.MySQL} {
				if program[0] == "node" || !kind.Wanted(t) {
					continue
				}
				server, err := kind.Start()
				require.NoError(t, err)
				t.Cleanup(func() { require.NoError(t, server.Stop()) })
				_, port, _ := net.SplitHostPort(server.Addr())
				s.env = append(s.env, variable+"="+port)
			}
			s.env = append(s.env, startHungCluster(t)...) // last, because its time runs
			s.run(program[0], program[1])
		})
	}
}

// startFullNode returns the address of a node that accepts no more connections.
func startFullNode(t *testing.T) string {
	address := process.Start(t, process.Options{Flags: []string{"--max-connections", "1"}}).Listen
	nc, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	fmt.Fprint(nc, "mn\r\n")
	_, err = nc.Read(make([]byte, 4))
	require.NoError(t, err)
	return address
}

// startHungCluster starts three nodes and suspends one, which keeps its shards for 30 s. The variables name the nodes, that
// one's process, and keys on it and on the others.
func startHungCluster(t *testing.T) []string {
	const shards, hung = 16, 2
	c := process.StartCluster(t, slices.Repeat([]process.Options{{Flags: []string{"--shards", fmt.Sprint(shards), "--session-ttl", "30s"}}}, 3)...)
	c.AwaitEven()
	c.AwaitVoters()
	owned, err := c.Owned(hung, hung)
	require.NoError(t, err)
	onHung := map[bool][]string{}
	for i := 0; len(onHung[true]) < 12 || len(onHung[false]) < 12; i++ {
		key := fmt.Sprint("k", i)
		is := slices.Contains(owned, int(shard.Of([]byte("shop:1:"+key), shards)))
		onHung[is] = append(onHung[is], key)
	}
	require.NoError(t, c.Nodes[hung].Signal(syscall.SIGSTOP))
	t.Cleanup(func() { _ = c.Nodes[hung].Signal(syscall.SIGCONT) }) // it may have ended
	return []string{
		"CLUSTER=" + c.Listen(0) + "," + c.Listen(1) + "," + c.Listen(2), fmt.Sprint("HUNG_PID=", c.Nodes[hung].PID()),
		"HUNG_KEYS=" + strings.Join(onHung[true][:12], ","), "HEALTHY_KEYS=" + strings.Join(onHung[false][:12], ","),
	}
}
