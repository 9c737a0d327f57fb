package main

import (
	"bytes"
	"os"

	"github.com/leasecache/leasecache/internal/build"
)

// chart returns the Helm chart, with the release's version as the version of the chart and of its image.
func (r release) chart() ([]byte, error) {
	t, err := readTree("docs/install/chart")
	if err != nil {
		return nil, err
	}
	t["Chart.yaml"] = bytes.ReplaceAll(t["Chart.yaml"], []byte(build.Development), []byte(r.version))
	return compress(t.under("leasecache").tar(r.time)), nil
}

// manifests returns the output of `make manifests`, with this version for the image.
func (r release) manifests() ([]byte, error) {
	text, err := os.ReadFile("docs/install/kubernetes.yaml")
	return bytes.ReplaceAll(text, []byte("leasecache:"+build.Development), []byte("leasecache:"+r.version)), err
}
