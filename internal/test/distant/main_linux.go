// Distant runs a command in a network namespace of its own, in which each round trip to 127.0.0.1 takes a given time:
//
//	distant 1ms COMMAND [ARGUMENT...]
//
// It needs root and ip, but no netem: it routes the packets through a tun device, and returns them late.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// insideVariable is set for the copy of this program that runs in the namespace.
const insideVariable = "LEASECACHE_DISTANT"

func main() {
	err := run(os.Args[1:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "distant:", err)
		os.Exit(2)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("give a round trip, such as 1ms, and a command")
	}
	roundTrip, err := time.ParseDuration(args[0])
	if err != nil {
		return err
	}
	if os.Getenv(insideVariable) != strconv.Itoa(os.Getppid()) {
		self := command("/proc/self/exe", args...)
		self.Env = append(os.Environ(), fmt.Sprintf("%s=%d", insideVariable, os.Getpid()))
		self.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET
		return self.Run()
	}
	w, err := openWire(roundTrip / 2)
	if err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() { ended <- w.carry() }()
	go func() { ended <- command(args[1], args[2:]...).Run() }()
	return <-ended
}

// command returns one that ends with this process.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	return cmd
}
