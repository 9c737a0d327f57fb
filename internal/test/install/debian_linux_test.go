package install

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	asAdmin = "export LEASECTL_SERVER=cache1:11212 LEASECTL_TLS_DIR=ca/admin\n"
	deploy  = "leasecache-deploy leasecache_*_$(dpkg --print-architecture).deb "
)

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	machines := boot(t, []string{"desk", "cache1", "cache2", "cache3", "cache4"})
	desk, nodes, spare := machines[0], machines[1:4], machines[4]
	page := openPage(t, "install/debian.md", "Install", "A node for this machine", "Certificates", "On each machine", "The first user", "Remove", "Purge")

	// The shell counts, so each part of a pipeline, a list or a loop is a command.
	shop := desk.addUser("set -T; trap 'echo >>~/count' DEBUG\n" + page("Three nodes in nine commands"))
	commands, err := strconv.Atoi(desk.run("wc -l <count"))
	require.NoError(t, err)
	t.Logf("%d commands", commands)
	require.Equal(t, 9, commands, "the pages say nine, and the limit is ten")

	require.NotRegexp(t, `"votes": *false`, desk.run(asAdmin+"leasectl -o json nodes"), "the script returned before the cluster survives a loss")
	before := desk.awaitCluster("cache1")
	shop.writes(nodes[0], "cache1")
	desk.await(`promtool query instant http://127.0.0.1:9090 'sum(leasecache_ready)' | grep '=> 3 '`)
	require.Contains(t, desk.run("curl -fsS http://127.0.0.1:9090/api/v1/rules"), "leasecache_")

	require.Regexp(t, `(?m)^shop .*\bfence\b`, desk.run(asAdmin+"leasectl user list"), "without it, keys stay in doubt")
	ann := desk.addUser(asAdmin + page("Open the dashboard"))
	desk.await("curl -fsS --cacert ca/ca.crt --user ann:" + ann.secret + " https://cache1:11212/ https://cache1:11212/api/v1/overview")
	require.Contains(t, desk.run("man leasecache-deploy"), "CA-DIR")

	// A wrong run of the script changes nothing.
	process, first := nodes[0].service("InvocationID"), desk.run("cat ca/cache1/tls.crt")
	desk.run(`leasectl ca init other --node cache1=cache1 --node cache4=cache4
		cp -r ca mixed; cp other/cache1/tls.* mixed/cache1
		cp -r ca alias; cp -r ca/cache1 alias/` + nodes[0].addr)
	desk.fails(deploy+"other cache4 cache1", "cache1 has a node or settings without the authority of other")
	desk.fails(deploy+"mixed cache1", "a node cannot use the certificate in mixed/cache1")
	desk.fails(deploy+"alias "+nodes[0].addr, "does not have node-id=")
	desk.fails(deploy+"ca cache1 cache1", "named twice")
	desk.fails(deploy+"ca cache1 desk", "ca issue ca --node desk=desk")
	desk.fails(deploy+"ca 'cache1 true'", "a HOST is a name")
	spare.run("test ! -e /etc/leasecache")
	require.Equal(t, first, nodes[0].run("sudo cat /etc/leasecache/tls/tls.crt"))

	// A renewal keeps the processes, and the operator's settings.
	nodes[0].run(`echo 'memory = "512MiB"' | sudo tee -a /etc/leasecache/leasecached.toml`)
	desk.run(page("Renew the certificates"))
	require.NotEqual(t, first, desk.run("cat ca/cache1/tls.crt"))
	for _, m := range nodes {
		shop.awaitCertificate(m, m.name, desk.run("cat ca/"+m.name+"/tls.crt"))
	}
	require.Contains(t, nodes[0].run("cat /etc/leasecache/leasecached.toml"), "512MiB")
	require.Equal(t, process, nodes[0].service("InvocationID"))

	desk.run(desk.prepareFollower(asAdmin, "With systemd") + asAdmin + "leasectl follow wait")

	desk.makeNewer()
	desk.run(upgrade(t, "Debian") + asAdmin + "leasectl follow wait")
	require.NotEqual(t, process, nodes[0].service("InvocationID"))
	require.Equal(t, before.Cluster, desk.awaitCluster("cache1").Cluster)
	for _, m := range nodes {
		require.Contains(t, m.run("dpkg-query --show leasecache"), "+1")
		shop.reads(m, m.name)
	}

	process = nodes[0].service("InvocationID")
	desk.run(page("Add a node"))
	require.Regexp(t, `(?m)^cache4 +alive`, desk.run(asAdmin+"leasectl nodes"))
	shop.reads(spare, "cache4")
	require.Equal(t, process, nodes[0].service("InvocationID"))
}

func TestDebian(t *testing.T) {
	t.Parallel()
	machines := boot(t, []string{"cache1", "cache2", "cache3"})
	m, page := machines[0], openPage(t, "install/debian.md", "Three nodes in nine commands", "Open the dashboard", "Renew the certificates", "Add a node")

	m.run(page("Install"))
	require.Empty(t, m.run("sudo dpkg --verify leasecache"))
	require.Equal(t, "inactive", m.service("ActiveState"))
	require.Equal(t, "disabled", m.service("UnitFileState"))
	require.Empty(t, m.run("systemd-analyze verify leasecached.service leasecache-follow.service 2>&1"))
	t.Log(m.run("systemd-analyze security --threshold=15 leasecached >report; tail -1 report"))

	m.write("/etc/leasecache/leasecached.toml", "audit-log = '/var/log/leasecache/audit'\nunix-socket = '/run/leasecached/socket'\n")
	m.run(page("A node for this machine"))
	require.Equal(t, "leasecache 700", m.run("stat -c '%U %a' /var/lib/leasecache"))
	require.Equal(t, "STORED", m.talk("set k 0 0 4", "kept"))
	m.run("leasectl durable add k")

	// Settings and durable values outlive a removal. Nothing outlives a purge.
	m.run(page("Remove"))
	require.Equal(t, "inactive", m.service("ActiveState"))
	m.run(page("Install") + page("A node for this machine") + "test -S /run/leasecached/socket")
	require.Contains(t, m.talk("get k"), "kept")
	m.run(page("Purge"))
	const leftovers = "sudo find /etc /usr /var -xdev -name '*leasec*'"
	require.Empty(t, m.run(leftovers))

	// The script also sets up a cluster of one.
	machines[1].run(page("Install") + "leasectl ca init ca --node cache2=cache2\n" + deploy + "ca cache2\n" + page("Purge"))
	require.Empty(t, machines[1].run(leftovers))

	for _, m := range machines {
		m.run(page("Install"))
	}
	m.run(page("Certificates"))
	for i, node := range machines {
		node.run(page("On each machine"))
		if i == 0 { // it waits for three nodes, so two would never form a cluster
			m.fails(deploy+"ca cache1 cache2", "cache1 has other settings, and has not joined a cluster")
		}
	}
	shop := m.addUser(page("The first user"))
	m.awaitCluster("cache1")
	shop.writes(m, "cache1")
	shop.reads(machines[2], "cache3")
}
