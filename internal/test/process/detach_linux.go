package process

import "syscall"

// Detached returns the attributes of a child that ctrl-C does not reach, so that its parent decides when it ends. Linux
// kills the child if the parent crashes, but also if the goroutine that started it ends while it is locked to its thread.
func Detached() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
