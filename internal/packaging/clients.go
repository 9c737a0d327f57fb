package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/leasecache/leasecache/internal/build"
)

// clientPackages returns the wheel for Django and the tarball for Node.
func (r release) clientPackages() (tree, error) {
	licence, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	name, wheel, err := r.wheel(licence)
	if err != nil {
		return nil, err
	}
	tarball, err := r.nodeTarball(licence)
	// The name that npm would choose is that of the Helm chart.
	return tree{name: wheel, "leasecache_" + r.version + "_node.tgz": tarball}, err
}

func (r release) nodeTarball(licence []byte) ([]byte, error) {
	text, err := os.ReadFile("client/node/package.json")
	if err != nil {
		return nil, err
	}
	var manifest struct{ Files []string }
	if err := json.Unmarshal(text, &manifest); err != nil {
		return nil, fmt.Errorf("package.json: %w", err)
	}
	t := tree{"package.json": bytes.Replace(text, []byte(build.Development), []byte(r.version), 1), "LICENSE": licence}
	for _, name := range manifest.Files {
		if t[name], err = os.ReadFile("client/node/" + name); err != nil {
			return nil, err
		}
	}
	return compress(t.under("package").tar(r.time)), nil
}

func (r release) wheel(licence []byte) (name string, content []byte, err error) {
	var file struct {
		Project struct {
			Name, Description string
			Python            string `toml:"requires-python"`
		}
	}
	if _, err := toml.DecodeFile("client/django/pyproject.toml", &file); err != nil {
		return "", nil, err
	}
	module, version := strings.ReplaceAll(file.Project.Name, "-", "_"), pythonVersion(r.version)
	source, err := os.ReadFile("client/django/" + module + ".py")
	if err != nil {
		return "", nil, err
	}
	info := module + "-" + version + ".dist-info/"
	t := tree{
		module + ".py":   source,
		info + "LICENSE": licence,
		info + "WHEEL":   []byte("Wheel-Version: 1.0\nGenerator: leasecache\nRoot-Is-Purelib: true\nTag: py3-none-any\n"),
		info + "METADATA": fmt.Appendf(nil, "Metadata-Version: 2.1\nName: %s\nVersion: %s\nSummary: %s\nLicense: Apache-2.0\nRequires-Python: %s\n",
			file.Project.Name, version, file.Project.Description, file.Project.Python),
	}
	var archive, record bytes.Buffer
	w := zip.NewWriter(&archive)
	add := func(path string, content []byte) {
		f, err := w.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Deflate, Modified: r.time})
		must(err)
		_, err = f.Write(content)
		must(err)
	}
	for _, path := range slices.Sorted(maps.Keys(t)) {
		add(path, t[path])
		sum := sha256.Sum256(t[path])
		fmt.Fprintf(&record, "%s,sha256=%s,%d\n", path, base64.RawURLEncoding.EncodeToString(sum[:]), len(t[path]))
	}
	add(info+"RECORD", append(record.Bytes(), info+"RECORD,,\n"...))
	must(w.Close())
	return module + "-" + version + "-py3-none-any.whl", archive.Bytes(), nil
}

var preRelease = regexp.MustCompile(`^(?:(a)lpha|(b)eta|(rc))\.?(\d+)$`)

// pythonVersion spells a version as Python requires it (PEP 440). A suffix that Python does not know becomes the label of a
// development release, which also sorts before the release.
func pythonVersion(version string) string {
	numbers, suffix, found := strings.Cut(version, "-")
	switch {
	case !found:
		return numbers
	case preRelease.MatchString(suffix):
		return numbers + preRelease.ReplaceAllString(suffix, "$1$2$3$4")
	}
	return numbers + ".dev0+" + strings.ToLower(strings.ReplaceAll(suffix, "-", "."))
}
