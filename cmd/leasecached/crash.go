package main

import (
	"os"
	"runtime/debug"
	"syscall"
)

// abortOnCrash makes a panic or a fatal error of the runtime end the process with SIGABRT.
//
// By default Go exits with code 2, which is also the exit code for a wrong setting. A service
// manager that does not restart a node with wrong settings would then leave a crashed node down:
//
//  1. The unit has RestartPreventExitStatus=2.
//  2. The node panics, and Go exits with code 2.
//  3. systemd takes the crash for a wrong setting, and does not restart the node.
//
// The kernel does not let the first process of a container kill itself with a signal. That process
// exits with code 134. The restart policies of Docker and Kubernetes treat all failures alike.
func abortOnCrash() {
	if os.Getenv("GOTRACEBACK") != "crash" { // Go's way to ask for a core dump
		preventCoreDumps()
	}
	debug.SetTraceback("crash")
}

// preventCoreDumps keeps SIGABRT from writing the process's memory to disk. A core dump would
// contain cached values and private keys, and writing gigabytes would delay the restart.
//
// Errors are ignored, because a sandbox may forbid either step, and only Linux has the second.
func preventCoreDumps() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		limit.Cur = 0
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit)
	}
	// Linux ignores the limit if it pipes core dumps to a program. This filter leaves all
	// memory out of them.
	if filter, err := os.OpenFile("/proc/self/coredump_filter", os.O_WRONLY, 0); err == nil {
		_, _ = filter.WriteString("0")
		_ = filter.Close()
	}
}
