package main

import "bytes"

// chart returns the Helm chart, with this version for itself and for its image.
func (r release) chart() ([]byte, error) {
	t, err := readTree("docs/install/chart")
	if err != nil {
		return nil, err
	}
	t["Chart.yaml"] = bytes.ReplaceAll(t["Chart.yaml"], []byte("0.0.0"), []byte(r.version))
	return compress(t.under("leasecache").tar(r.time)), nil
}
