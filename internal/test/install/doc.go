// Package install tests the output of `make package`: it runs the commands of the install pages as they are written, on
// throw-away Debian machines with systemd. `make installs` runs it, as root; a plain `go test` skips what needs packages.
//
// It needs mmdebstrap, systemd-nspawn and ip, and for Kubernetes helm, kubectl, kube-apiserver and etcd.
package install
