package main

import (
	"crypto/md5"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

var (
	//go:embed debian/leasecached.service
	unit []byte
	//go:embed debian/leasecache-follow.service
	followerUnit []byte
	//go:embed debian/leasecached.toml
	configuration []byte
	//go:embed debian/leasecache-deploy
	deploy []byte
	//go:embed debian/control
	control []byte
	//go:embed debian/postinst
	postinst []byte
	//go:embed debian/prerm
	prerm []byte
	//go:embed debian/postrm
	postrm []byte
)

const configurationPath = "etc/leasecache/leasecached.toml"

// debian returns a package in the format of deb(5), with prefix in /usr.
func (r release) debian(prefix tree, arch string) []byte {
	data := tree{
		"lib/systemd/system/leasecached.service":       unit,
		"lib/systemd/system/leasecache-follow.service": followerUnit,
		"usr/bin/leasecache-deploy":                    deploy,
		configurationPath:                              configuration,
	}
	for name, content := range prefix.under("usr") {
		data[strings.Replace(name, "zsh/site-functions", "zsh/vendor-completions", 1)] = content
	}
	maps.Copy(data, r.deployManual().under("usr"))
	var sums []byte
	kibibytes := 0
	for _, name := range slices.Sorted(maps.Keys(data)) {
		kibibytes += (len(data[name]) + 1023) / 1024
		if name != configurationPath {
			sums = fmt.Appendf(sums, "%x  %s\n", md5.Sum(data[name]), name)
		}
	}
	metadata := tree{
		"control":   fmt.Appendf(nil, "%sVersion: %s\nArchitecture: %s\nInstalled-Size: %d\n", control, debianVersion(r.version), arch, kibibytes),
		"conffiles": []byte("/" + configurationPath + "\n"),
		"md5sums":   sums,
		"postinst":  postinst,
		"prerm":     prerm,
		"postrm":    postrm,
	}
	deb := r.appendMember([]byte("!<arch>\n"), "debian-binary", []byte("2.0\n"))
	deb = r.appendMember(deb, "control.tar.gz", compress(metadata.under(".").tar(r.time)))
	return r.appendMember(deb, "data.tar.gz", compress(data.under(".").tar(r.time)))
}

// deployManual returns the man page of leasecache-deploy, whose first here-document is its help.
func (r release) deployManual() tree {
	_, help, _ := strings.Cut(string(deploy), "<<'END'\n")
	help, _, _ = strings.Cut(help, "\nEND\n")
	t := tree{}
	r.addManual(t, "leasecache-deploy", "Set up a Leasecache cluster over ssh, add nodes, or renew their certificates", help, []string{"leasecached", "leasectl-ca-init"})
	return t
}

// appendMember adds a file to an archive in the format of ar(1).
func (r release) appendMember(archive []byte, name string, content []byte) []byte {
	padding := strings.Repeat("\n", len(content)%2)
	return fmt.Appendf(archive, "%-16s%-12d0     0     100644  %-10d`\n%s%s", name, r.time.Unix(), len(content), content, padding)
}

// debianVersion keeps the order of versions: for dpkg a tilde sorts before the release, and a dash after it.
func debianVersion(version string) string {
	return strings.ReplaceAll(strings.Replace(version, "-", "~", 1), "-", ".")
}
