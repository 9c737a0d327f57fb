package install

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

// application is the user shop of the pages.
type application struct {
	roots  *x509.CertPool
	secret string
}

var secretLine = regexp.MustCompile(`(?m)^[\w-]{20,}$`)

// addUser runs commands that print the user's secret.
func (m *machine) addUser(script string) application {
	m.t.Helper()
	out := m.run(script)
	found := secretLine.FindAllString(out, -1) // the id of a container may come first
	require.NotEmpty(m.t, found, out)
	a := application{x509.NewCertPool(), found[len(found)-1]}
	require.NotContains(m.t, m.run("sudo journalctl"), a.secret)
	require.True(m.t, a.roots.AppendCertsFromPEM([]byte(m.run("cat ca/ca.crt"))))
	return a
}

// writes stores a value through a node whose certificate must have this name. That must fail without a login, and for other keys.
func (a application) writes(m *machine, name string) {
	m.t.Helper()
	const set = "set shop:1 0 0 4\r\nkept\r\n"
	a.expect(m, name, a.login()+set, "STORED\r\nSTORED\r\n")
	a.expect(m, name, a.login()+"get other:1\r\n", "STORED\r\nCLIENT_ERROR")
	a.expect(m, name, set, "CLIENT_ERROR")
}

func (a application) reads(m *machine, name string) {
	m.t.Helper()
	a.expect(m, name, a.login()+"get shop:1\r\n", "STORED\r\nVALUE shop:1 0 4\r\nkept\r\n")
}

func (a application) login() string {
	return fmt.Sprintf("set login 0 0 %d\r\nshop %s\r\n", len("shop ")+len(a.secret), a.secret)
}

func (a application) expect(m *machine, name, request, reply string) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		deadline := time.Now().Add(10 * time.Second)
		conn, err := tls.DialWithDialer(&net.Dialer{Deadline: deadline}, "tcp", m.addr+":11211", &tls.Config{RootCAs: a.roots, ServerName: name})
		require.NoError(c, err)
		defer conn.Close()
		require.NoError(c, conn.SetDeadline(deadline))
		_, err = io.WriteString(conn, request)
		require.NoError(c, err)
		got, err := io.ReadAll(io.LimitReader(conn, int64(len(reply))))
		require.Equal(c, reply, string(got), err)
	}, patience, 300*time.Millisecond)
}

// awaitCertificate waits until a node shows this certificate, which is in PEM.
func (a application) awaitCertificate(m *machine, name, text string) {
	m.t.Helper()
	want, _ := pem.Decode([]byte(text))
	require.NotNil(m.t, want, text)
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", m.addr+":11211", &tls.Config{RootCAs: a.roots, ServerName: name})
		require.NoError(c, err)
		defer conn.Close()
		require.Equal(c, want.Bytes, conn.ConnectionState().PeerCertificates[0].Raw)
	}, patience, 300*time.Millisecond)
}

// awaitCluster waits for three nodes of the packaged version that vote and own shards.
func (m *machine) awaitCluster(host string) (cluster api.Nodes) {
	m.t.Helper()
	want := "v" + version(m.t)
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		out, err := m.try("leasectl --tls-dir ca/admin -o json nodes --server " + host + ":11212")
		require.NoError(c, err)
		require.NoError(c, json.Unmarshal([]byte(out), &cluster))
		require.Len(c, cluster.Nodes, 3)
		for _, n := range cluster.Nodes {
			require.True(c, n.Alive != nil && *n.Alive && n.Votes && n.Shards > 0 && n.Version == want, out)
		}
	}, patience, 500*time.Millisecond)
	return cluster
}

// talk sends lines to a node on loopback when it is ready.
func (m *machine) talk(lines ...string) string {
	m.t.Helper()
	m.await("curl -fs http://127.0.0.1:11212/readyz")
	return m.run(`exec 3<>/dev/tcp/127.0.0.1/11211; printf '%s\r\n'` + quote(lines...) + " quit >&3; cat <&3")
}

// service returns a property of the unit.
func (m *machine) service(property string) string {
	m.t.Helper()
	return m.run("systemctl show leasecached --value --property " + property)
}

func (m *machine) usesRing() bool {
	m.t.Helper()
	m.talk("version")
	return strings.Contains(m.run("sudo ls -l /proc/"+m.service("MainPID")+"/fd || true"), "io_uring")
}

// makeNewer writes the package with a higher version to the directory new.
func (m *machine) makeNewer() {
	m.t.Helper()
	m.run(`dpkg-deb --raw-extract leasecache_*_$(dpkg --print-architecture).deb unpacked
		sed -i '/^Version/s/$/+1/' unpacked/DEBIAN/control
		mkdir new
		dpkg-deb --root-owner-group -Znone --build unpacked new`)
}
