package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/process"
)

const startTimeout = time.Minute

// Server is a running server.
type Server struct {
	*Kind
	Addr  string
	Peers string // the address for --join

	admin    string
	options  Options
	cmd      *exec.Cmd
	dir      string
	ended    chan struct{}
	releases []func() // of the reserved ports
}

// Options say how a server is started.
type Options struct {
	Memory int64    // bytes it may use
	Disk   int64    // bytes of the disk tier, or of memcached's extstore; 0: none
	Flags  []string // added to the command line
	Conns  int      // connections at most
	Env    []string // added to the environment
	Core   int
	Notes  bool // leasecached stores its notes on disk, without which there are no write intents
}

// Start starts a server and waits until it accepts connections.
func (k *Kind) Start(ctx context.Context, o Options) (*Server, error) {
	s := &Server{Kind: k, options: o}
	if err := s.start(ctx); err != nil {
		return nil, fmt.Errorf("start %s: %w", k.Name, errors.Join(err, s.Stop()))
	}
	return s, nil
}

func (s *Server) start(ctx context.Context) (err error) {
	port, err1 := s.reservePort()
	admin, err2 := s.reservePort()
	peers, err3 := s.reservePort()
	s.dir, err = os.MkdirTemp("", "leasecache-bench-")
	if err := errors.Join(err1, err2, err3, err); err != nil {
		return err
	}
	s.Addr, s.Peers, s.admin = "127.0.0.1:"+port, "127.0.0.1:"+peers, "127.0.0.1:"+admin
	if err := s.launch(s.args(s.options, port, admin, peers)); err != nil {
		return err
	}
	if err := s.await(ctx); err != nil {
		return fmt.Errorf("%w\n%s", err, s.Log())
	}
	return nil
}

// reservePort returns a port that no other program gets until Stop. Otherwise another server could take it while this
// one starts, and be measured in its place.
func (s *Server) reservePort() (string, error) {
	port, release, err := process.Reserve()
	if err != nil {
		return "", err
	}
	s.releases = append(s.releases, release)
	return strconv.Itoa(port), nil
}

func (s *Server) launch(args []string) error {
	// A file, not a pipe: this process would have to empty a pipe, on the load core.
	log, err := os.OpenFile(s.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd, ended := exec.Command(s.Path, args...), make(chan struct{})
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, append(os.Environ(), s.options.Env...), log, log
	// In its own process group, the server gets no signals from the terminal: the bench gets them, and
	// stops its servers. If the bench dies instead, the kernel kills them.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := On(s.options.Core, cmd.Start); err != nil {
		return err
	}
	s.cmd, s.ended = cmd, ended
	go func() {
		_ = cmd.Wait() // only the end counts
		close(ended)
	}()
	return nil
}

// Restart ends the server by a signal, calls between, and starts it again with its ports and files. It waits until the
// server accepts connections.
func (s *Server) Restart(ctx context.Context, by os.Signal, between func()) error {
	if err := s.cmd.Process.Signal(by); err != nil {
		return err
	}
	select {
	case <-s.ended:
	case <-ctx.Done():
		return ctx.Err()
	}
	between()
	if err := s.launch(s.cmd.Args[1:]); err != nil {
		return err
	}
	return s.await(ctx)
}

func (s *Server) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		nc, err := net.Dial("tcp", s.Addr)
		if err == nil {
			return nc.Close()
		}
		if errors.Is(err, unix.EADDRNOTAVAIL) {
			return err // the machine has no free port, and waiting does not help
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no connection: %w", ctx.Err())
		case <-s.ended:
			return errors.Join(ctx.Err(), errors.New("the server ended before it accepted connections"))
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Stop kills the server: it holds nothing that is worth an orderly end, for which memcached needs a
// second. A second call does nothing.
func (s *Server) Stop() error {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill() // it may have ended
		<-s.ended
	}
	for _, release := range s.releases {
		release()
	}
	s.releases = nil
	return os.RemoveAll(s.dir)
}

// Signal sends a signal to the server.
func (s *Server) Signal(by os.Signal) error { return s.cmd.Process.Signal(by) }

// CPU is the CPU time that the server has used.
func (s *Server) CPU() (time.Duration, error) { return CPU(s.cmd.Process.Pid) }

// RSS is the resident memory of the server in bytes.
func (s *Server) RSS() (int64, error) {
	m, err := s.mappings()
	return int64(m.Rss), err
}

// Anonymous is RSS without the pages of the program's files, which the system takes and gives at any time.
func (s *Server) Anonymous() (int64, error) {
	m, err := s.mappings()
	return int64(m.Anonymous), err
}

func (s *Server) mappings() (procfs.ProcSMapsRollup, error) {
	p, err := procfs.NewProc(s.cmd.Process.Pid)
	if err != nil {
		return procfs.ProcSMapsRollup{}, err
	}
	return p.ProcSMapsRollup()
}

// Items is the number of items that the server holds.
func (s *Server) Items() (n int64, err error) {
	command, name := "stats\r\nquit\r\n", "STAT curr_items "
	if s.Family == Redis {
		command, name = "DBSIZE\r\nQUIT\r\n", ":"
	}
	nc, err := net.DialTimeout("tcp", s.Addr, 10*time.Second)
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	if err := nc.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return 0, err
	}
	if _, err := io.WriteString(nc, command); err != nil {
		return 0, err
	}
	reply, err := io.ReadAll(nc)
	if err != nil {
		return 0, err
	}
	_, number, _ := strings.Cut(string(reply), name)
	if _, err := fmt.Sscan(number, &n); err != nil {
		return 0, fmt.Errorf("%s replied %q without %q", s.Name, reply, name)
	}
	return n, nil
}

// Explain adds to an error what the server logged last, and whether it has ended.
func (s *Server) Explain(err error) error {
	if err == nil {
		return nil
	}
	state := "it still runs"
	select {
	case <-s.ended:
		state = s.cmd.ProcessState.String()
	case <-time.After(100 * time.Millisecond): // connections may close before the process ends
	}
	text := s.Log()
	return fmt.Errorf("%s: %w (%s)\n%s", s.Name, err, state, text[max(0, len(text)-1000):])
}

// Log is what the server has logged so far.
func (s *Server) Log() string {
	text, err := os.ReadFile(s.logFile())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (s *Server) logFile() string { return filepath.Join(s.dir, "log") }
