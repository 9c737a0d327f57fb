package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"
)

const startTimeout = time.Minute

// startServer starts a server on a free port, which replaces PORT in the arguments, and waits until
// it accepts connections. It ends with ctx.
func startServer(ctx context.Context, running *sync.WaitGroup, program string, args ...string) (addr string, pid int, err error) {
	port, err := freePort()
	if err != nil {
		return "", 0, err
	}
	for i := range args {
		args[i] = os.Expand(args[i], func(string) string { return port })
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return "", 0, err
	}
	ended := make(chan error, 1)
	running.Go(func() { ended <- cmd.Wait() })
	addr = net.JoinHostPort("127.0.0.1", port)
	for began := time.Now(); time.Since(began) < startTimeout; {
		if nc, err := net.Dial("tcp", addr); err == nil {
			return addr, cmd.Process.Pid, nc.Close()
		}
		select {
		case err := <-ended:
			return "", 0, fmt.Errorf("%s ended: %w", program, err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	return "", 0, fmt.Errorf("%s accepts no connections", program)
}

// serverTime is the CPU time that the threads of a process have used. Only Linux tells it; elsewhere it is 0.
func serverTime(pid int) (sum time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	for _, file := range files {
		var used time.Duration
		if text, err := os.ReadFile(file); err == nil { // the thread may have ended
			_, _ = fmt.Sscan(string(text), &used)
		}
		sum += used
	}
	return sum
}

func freePort() (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer ln.Close()
	_, port, err := net.SplitHostPort(ln.Addr().String())
	return port, err
}

// buildPrograms builds leasecached and leasectl of this repository into dir.
func buildPrograms(ctx context.Context, dir string) error {
	build := exec.CommandContext(ctx, "go", "-C", "../../../..", "build", "-o", dir, "./cmd/leasecached", "./cmd/leasectl")
	build.Stderr = os.Stderr
	return build.Run()
}
