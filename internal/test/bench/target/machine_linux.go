package target

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Cores are the processor cores of the load and of the server.
type Cores struct{ Load, Server int }

// Pin moves this process to one core, and returns that core and another one for the server.
func Pin() (Cores, error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return Cores{}, fmt.Errorf("list the processor cores: %w", err)
	}
	var cores []int
	for i := 0; i < 1024 && len(cores) < 2; i++ {
		if allowed.IsSet(i) {
			cores = append(cores, i)
		}
	}
	if len(cores) < 2 {
		return Cores{}, errors.New("the bench needs two cores: one for the load, one for the server")
	}
	runtime.GOMAXPROCS(1)
	err := eachThread(os.Getpid(), func(thread int) error { return pin(thread, cores[0]) })
	return Cores{Load: cores[0], Server: cores[1]}, err
}

// eachThread calls f for the threads of a process, for most of them twice.
func eachThread(pid int, f func(thread int) error) error {
	for range 2 { // a thread that was started meanwhile is in the second list
		threads, err := procfs.AllThreads(pid)
		if err != nil {
			return err
		}
		for _, t := range threads {
			if err := f(t.PID); err != nil && !errors.Is(err, unix.ESRCH) {
				return err
			}
		}
	}
	return nil
}

// pin moves a thread to a core; 0 is the calling thread.
func pin(thread, core int) error {
	var set unix.CPUSet
	set.Set(core)
	if err := unix.SchedSetaffinity(thread, &set); err != nil {
		return fmt.Errorf("pin to core %d: %w", core, err)
	}
	return nil
}

// RunInBackground moves the server to a core, where it runs only while no other process wants to.
func (s *Server) RunInBackground(core int) error {
	return eachThread(s.cmd.Process.Pid, func(thread int) error {
		return errors.Join(pin(thread, core), unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0))
	})
}

// On starts processes on a core: a child inherits the core of the thread that starts it.
func On(core int, start func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		return err
	}
	if err := pin(0, core); err != nil {
		return err
	}
	return errors.Join(start(), unix.SchedSetaffinity(0, &before))
}

// Busy is how long a core has worked since the system started, for all processes, with the time that
// the hypervisor took. It counts in steps of 10 ms.
func Busy(core int) (time.Duration, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	stat, err := proc.Stat()
	if err != nil {
		return 0, err
	}
	c := stat.CPU[int64(core)]
	return time.Duration((c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal) * float64(time.Second)), nil
}

// CPU is the CPU time that a process has used. Unlike /proc/PID/stat, its clock is exact and
// includes threads that have ended.
func CPU(pid int) (time.Duration, error) {
	const scheduled = 2 // the kind of clock: time on a processor
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &ts); err != nil {
		return 0, fmt.Errorf("processor time of process %d: %w", pid, err)
	}
	return time.Duration(ts.Nano()), nil
}

// Available is the memory in bytes that the machine has to spare.
func Available() (int64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	m, err := proc.Meminfo()
	if err != nil || m.MemAvailableBytes == nil {
		return 0, errors.Join(err, errors.New("/proc/meminfo does not show what is available"))
	}
	return int64(*m.MemAvailableBytes), nil
}

// Machine describes the machine.
func Machine() string {
	model, release := runtime.GOARCH, ""
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if cores, err := proc.CPUInfo(); err == nil && len(cores) > 0 && cores[0].ModelName != "" {
			model = cores[0].ModelName
		}
	}
	var u unix.Utsname
	if err := unix.Uname(&u); err == nil {
		release, _, _ = strings.Cut(unix.ByteSliceToString(u.Release[:]), "-")
	}
	return fmt.Sprintf("%s, Linux %s, %s", model, release, runtime.Version())
}
