package standin

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// identity is the user that the process changes to; the zero value changes nothing.
type identity struct {
	change   bool
	uid, gid int
	name     string
}

// identity looks up the user of -u. As in memcached, root must give -u, if only -u root.
// Other users cannot change their identity, so -u is ignored.
func (s *flags) identity() (identity, error) {
	if os.Getuid() != 0 && os.Geteuid() != 0 {
		return identity{}, nil
	}
	if s.user == "" {
		return identity{}, refuse(exitUsage, "must add '-u root' to start as root")
	}
	u, err := user.Lookup(s.user)
	if err != nil {
		return identity{}, refuse(exitNoUser, "can't find the user %s to switch to", s.user)
	}
	uid, err := strconv.Atoi(u.Uid)
	gid, wrong := strconv.Atoi(u.Gid)
	if err := errors.Join(err, wrong); err != nil {
		return identity{}, fmt.Errorf("the user %s: %w", s.user, err)
	}
	return identity{true, uid, gid, s.user}, nil
}

// assume drops root privileges in all threads. It drops the groups first, while the
// process is still allowed to.
func (me identity) assume(log *slog.Logger) error {
	if !me.change {
		return nil
	}
	switch err := syscall.Setgroups(nil); {
	case errors.Is(err, syscall.EPERM): // the process is already unprivileged
		log.Warn("cannot drop the supplementary groups; keeping them", "error", err)
	case err != nil:
		return refuse(exitOS, "failed to drop supplementary groups: %v", err)
	}
	if err := syscall.Setgid(me.gid); err != nil {
		return refuse(exitOS, "failed to assume identity of user %s: %v", me.name, err)
	}
	if err := syscall.Setuid(me.uid); err != nil {
		return refuse(exitOS, "failed to assume identity of user %s: %v", me.name, err)
	}
	return nil
}

// chown gives a file that was created before assume to the new user.
func (me identity) chown(path string) error {
	if !me.change {
		return nil
	}
	return os.Lchown(path, me.uid, me.gid)
}

// A Go program cannot fork, so -d starts the program a second time, in a process session
// of its own. The first process waits until the second serves or has reported an error,
// so that a start script can connect when the first has ended:
//
//  1. the first makes a pipe, starts the second with the pipe's end, and reads;
//  2. the second opens its ports, drops its privileges, writes its files;
//  3. it detaches from terminal and directory, and writes a byte: the first exits
//     with 0;
//  4. or it fails, which closes the pipe: the first exits with the same code.
const (
	detachedVariable = "LEASECACHED_DETACHED"
	detachedPipe     = 3
)

func detached() bool { return os.Getenv(detachedVariable) != "" }

func detach(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("failed to daemon() in order to daemonize: %w", err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("failed to daemon() in order to daemonize: %w", err)
	}
	defer r.Close()
	child := exec.Command(self, append([]string{Name}, args...)...)
	child.Env = append(os.Environ(), detachedVariable+"=1")
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	child.ExtraFiles = []*os.File{w}
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = child.Start()
	_ = w.Close() // the child has its own copy
	if err != nil {
		return fmt.Errorf("failed to daemon() in order to daemonize: %w", err)
	}
	if n, _ := r.Read(make([]byte, 1)); n == 1 {
		return nil
	}
	var exit *exec.ExitError
	if err := child.Wait(); errors.As(err, &exit) {
		return exitSilently(max(exit.ExitCode(), 1)) // the code is -1 after a crash
	}
	return exitSilently(1)
}

// finishDetach is step 3. With keepOutput the log still goes to stdout and stderr.
func finishDetach(keepOutput bool) error {
	if err := os.Chdir("/"); err != nil {
		return err
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	to := []int{0, 1, 2}
	if keepOutput {
		to = to[:1]
	}
	for _, fd := range to {
		if err := unix.Dup2(int(null.Fd()), fd); err != nil {
			return fmt.Errorf("detach: %w", err)
		}
	}
	pipe := os.NewFile(detachedPipe, "pipe")
	defer pipe.Close()
	_, err = pipe.Write([]byte{1})
	return err
}

func running(pid int) bool { return syscall.Kill(pid, 0) == nil }
