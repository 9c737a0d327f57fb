package install

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	machines := boot(t, []string{"desk", "cache1", "cache2", "cache3"})
	desk, nodes := machines[0], machines[1:]
	page := openPage(t, "install/three-nodes.md")

	// The shell counts, so each part of a pipeline, a list or a loop is a command.
	shop := desk.addUser("set -T; trap 'echo >>~/count' DEBUG\n" + page("The commands"))
	commands, err := strconv.Atoi(desk.run("wc -l <count"))
	require.NoError(t, err)
	t.Logf("%d commands", commands)
	require.Equal(t, 9, commands, "the pages say nine, and the limit is ten")

	before := desk.awaitCluster("cache1")
	shop.writes(nodes[0], "cache1")
	desk.await(`promtool query instant http://127.0.0.1:9090 'sum(leasecache_ready)' | grep '=> 3 '`)
	require.Contains(t, desk.run("curl -fsS http://127.0.0.1:9090/api/v1/rules"), "leasecache_")

	const asAdmin = "export LEASECTL_SERVER=cache1:11212 LEASECTL_TLS_DIR=ca/admin\n"
	require.Regexp(t, `(?m)^shop .*\bfence\b`, desk.run(asAdmin+"leasectl user list"), "without it, keys stay in doubt")
	ann := desk.addUser(asAdmin + page("Open the dashboard"))
	desk.await("curl -fsS --cacert ca/ca.crt --user ann:" + ann.secret + " https://cache1:11212/")
	require.Contains(t, desk.run("man leasecache-deploy"), "CA-DIR")

	// A second run changes nothing, and neither does a wrong one.
	const deploy = "leasecache-deploy leasecache_*_$(dpkg --print-architecture).deb "
	process := nodes[0].service("InvocationID")
	desk.run(deploy + "ca cache1 cache2 cache3")
	desk.fails(deploy+"ca cache1 cache2", "cache1 already has another node")
	desk.fails(deploy+"ca cache1 cache1", "named twice")
	desk.fails(deploy+"ca cache1 desk", "needs --node desk=desk")
	desk.fails(deploy+"ca 'cache1 true'", "a HOST is a name")
	require.Equal(t, process, nodes[0].service("InvocationID"))

	desk.makeNewer()
	desk.run(openPage(t, "upgrade.md")("Debian"))
	require.NotEqual(t, process, nodes[0].service("InvocationID"))
	require.Equal(t, before.Cluster, desk.awaitCluster("cache1").Cluster)
	for _, m := range nodes {
		require.Contains(t, m.run("dpkg-query --show leasecache"), "+1")
		shop.reads(m, m.name)
	}
}

func TestDebian(t *testing.T) {
	t.Parallel()
	machines := boot(t, []string{"cache1", "cache2", "cache3"})
	m, page := machines[0], openPage(t, "install/debian.md")

	m.run(page("Install"))
	require.Empty(t, m.run("sudo dpkg --verify leasecache"))
	require.Equal(t, "inactive", m.service("ActiveState"))
	require.Equal(t, "disabled", m.service("UnitFileState"))
	require.Empty(t, m.run("systemd-analyze verify leasecached.service 2>&1"))
	t.Log(m.run("systemd-analyze security --threshold=15 leasecached >report; tail -1 report"))

	m.write("/etc/leasecache/leasecached.toml", "audit-log = '/var/log/leasecache/audit'\nunix-socket = '/run/leasecached/socket'\n")
	m.run(page("A node for this machine"))
	require.Equal(t, "leasecache 700", m.run("stat -c '%U %a' /var/lib/leasecache"))
	require.Equal(t, "STORED", m.talk("set k 0 0 4", "kept"))

	// Settings and values outlive a removal. Nothing outlives a purge.
	m.run(page("Remove"))
	require.Equal(t, "inactive", m.service("ActiveState"))
	m.run(page("Install") + page("A node for this machine") + "test -S /run/leasecached/socket")
	require.Contains(t, m.talk("get k"), "kept")
	m.run(page("Purge"))
	const leftovers = "sudo find /etc /usr /var -xdev -name '*leasec*'"
	require.Empty(t, m.run(leftovers))

	// The script also sets up a cluster of one.
	machines[1].run(page("Install") + `leasectl ca init ca --node cache2=cache2
		leasecache-deploy leasecache_*_$(dpkg --print-architecture).deb ca cache2
	` + page("Purge"))
	require.Empty(t, machines[1].run(leftovers))

	for _, m := range machines {
		m.run(page("Install"))
	}
	m.run(page("Certificates"))
	for _, m := range machines {
		m.run(page("On each machine"))
	}
	shop := m.addUser(page("The first user"))
	m.awaitCluster("cache1")
	shop.writes(m, "cache1")
	shop.reads(machines[2], "cache3")
}
