//go:build unix && !linux

package process

import "syscall"

// Detached returns the attributes of a child that ctrl-C does not reach, so that its parent decides when it ends.
func Detached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
