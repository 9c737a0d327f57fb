//go:build darwin || freebsd || netbsd || openbsd || dragonfly

package memory

func refuseHugePages([]byte) {}
