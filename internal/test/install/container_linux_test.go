package install

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContainer(t *testing.T) {
	t.Parallel()
	m := boot(t, []string{"cache1"})[0]
	page := openPage(t, "install/README.md",
		"Install", "Try it", "Run it as a service", "Remove", "Change a setting", "Change the unit", "Forbid io_uring")
	m.run(page("Load the image"))
	require.Contains(t, m.run("sudo docker run --rm --network none localhost/leasecache --version"), version(t))
	shop := m.addUser(page("Certificates") + page("Run a node") + page("The first user"))
	require.Contains(t, m.run("cat /proc/$(sudo docker inspect --format '{{.State.Pid}}' leasecache)/status"), "Uid:\t65532")
	shop.writes(m, "cache1")
	m.run(`sudo docker run --rm --network host --user "$(id -u):$(id -g)" -v "$PWD/ca/admin:/tls:ro" --entrypoint leasectl ` +
		"localhost/leasecache --server localhost:11212 --tls-dir /tls durable add shop:")

	first := m.run("cat ca/n1/tls.crt")
	m.run(page("Renew the certificates"))
	require.NotEqual(t, first, m.run("cat ca/n1/tls.crt"))
	shop.awaitCertificate(m, "cache1", m.run("cat ca/n1/tls.crt"))

	m.run("ln -s /mnt new\n" + upgrade(t, "Container") + page("Run a node"))
	shop.reads(m, "cache1")
	m.run(page("Remove the container"))

	// The archive is valid in both of its formats.
	m.run("for format in oci docker; do sudo podman pull -q $format-archive:$(ls leasecache_*_image_$(dpkg --print-architecture).tar); done")
}
