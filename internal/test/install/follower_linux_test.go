package install

import (
	"database/sql"
	"io"
	"net"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

// prepareFollower starts a database on the host, installs a mapping, and adds the follower's user. It returns the commands of
// follow.md under a heading. admin makes leasectl an administrator.
func (m *machine) prepareFollower(admin, heading string) string {
	t := m.t
	server, err := database.Postgres.Start("wal_level=logical")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	db, err := sql.Open("pgx", server.DSN("postgres"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE price (id int PRIMARY KEY); CREATE ROLE follower LOGIN REPLICATION")
	require.NoError(t, err)
	addr := m.relayTo(server.Addr())
	user := m.addUser(admin + "leasectl user add follower --allow administer=shop:")
	m.run(admin + `printf '%s\n' 'namespace = "shop:"' 'rule = [{key = "price:{id}", from = [{table = "price"}]}]' >shop.toml
		leasectl follow install shop.toml --postgres ` + quote(strings.Replace(server.DSN("postgres"), server.Addr(), addr, 1)))
	commands := openPage(t, "operate/follow.md", "Start", "With systemd", "With Helm")(heading)
	return "ROLE_PASSWORD=unused USER_SECRET=" + user.secret + "\n" + strings.ReplaceAll(commands, "@db/shop", "@"+addr+"/postgres")
}

// relayTo returns an address in the test's network that leads to one on the host's loopback.
func (m *machine) relayTo(target string) string {
	route, err := net.Dial("udp", m.addr+":1") // sends nothing
	require.NoError(m.t, err)
	defer route.Close()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: route.LocalAddr().(*net.UDPAddr).IP})
	require.NoError(m.t, err)
	m.t.Cleanup(func() { _ = ln.Close() })
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
			if out, err := net.Dial("tcp", target); err == nil {
				go pipe(out, in)
				go pipe(in, out)
			}
		}
	}()
	return ln.Addr().String()
}

// checkFollowerPod runs the container of the chart's follower, with its files and variables, until it gives a proof.
func checkFollowerPod(m *machine) {
	const admin = "export LEASECTL_SERVER=localhost:11212 LEASECTL_TLS_DIR=ca/admin\n"
	require.NotContains(m.t, m.run("exec 2>&1\n"+m.prepareFollower(admin, "With Helm")), "PodSecurity")
	var mapping struct{ BinaryData map[string][]byte }
	var secret struct{ Data map[string][]byte }
	m.get("configmap/leasecache-follower", &mapping)
	m.get("secret/leasecache-follower", &secret)
	m.write("/srv/config/follow.toml", string(mapping.BinaryData["follow.toml"]))
	m.run(`sudo install -m 644 ca/ca.crt /srv/config
		field() { kubectl -n cache get deployment/leasecache-follower -o "jsonpath={.spec.template.spec.containers[0].$1}"; }
		sudo podman run -d --name follower --network host --read-only --cap-drop all --add-host leasecache.cache.svc:` + m.addr + ` \
			-v /srv/config:/config:ro -e LEASECTL_TOKEN=` + string(secret.Data["LEASECTL_TOKEN"]) + ` \
			--entrypoint "$(field command)" "$(field image)" $(field 'args[*]')
		` + admin + "leasectl follow wait || { sudo podman logs follower; false; }")
	m.run("curl -fsS --retry 10 --retry-delay 1 http://localhost:11215/readyz")
}
