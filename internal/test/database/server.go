package database

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// startTimeout limits the time until a running server replies.
const startTimeout = 2 * time.Minute

// Server is a running database server.
type Server struct {
	kind     *Kind
	bin      string
	dir      string
	settings []string
	port     int
	guard    io.WriteCloser // closing it ends the server
	ended    chan struct{}  // closed after the last process of the server
}

// guard runs the server. When standard input ends, with the test process at the latest, it kills the server and
// removes the directory. A line on standard input kills the server and keeps the directory.
const guard = `kill=$1 dir=$2; shift 2
exec 3<&0
"$@" 3<&- & server=$!
{ read -r line <&3 || : >"$dir/over"; kill -"$kill" $server; } & reader=$!
wait $server
kill $reader
if [ -e "$dir/over" ]; then rm -rf "$dir"; fi`

// Start installs a server in a new directory, and returns when it replies. The server does not wait for the disk.
// Settings (NAME=VALUE) override those of this package.
func (k *Kind) Start(settings ...string) (*Server, error) {
	return k.create((*Server).copyTemplate, settings)
}

// Installed returns nil, or says how to get the kind's programs.
func (k *Kind) Installed() error {
	_, err := k.find()
	return err
}

// create starts a server whose data directory is made by fill.
func (k *Kind) create(fill func(*Server) error, settings []string) (_ *Server, err error) {
	if quickTier() {
		return nil, fmt.Errorf("%w: ask Wanted first", errQuickTier)
	}
	bin, err := k.find()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "leasecache-db-")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(dir)
		}
	}()
	// The server may report its directory without symbolic links.
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return nil, err
	}
	if err := chown(dir, k.user); err != nil {
		return nil, fmt.Errorf("%s: %w", k.name, err)
	}
	s := &Server{kind: k, bin: bin, dir: dir, settings: settings}
	if err := fill(s); err != nil {
		return nil, fmt.Errorf("%s: %w", k.name, err)
	}
	if err := s.startOnFreePort(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Server) data() string { return filepath.Join(s.dir, "data") }

// Addr is where the server listens.
func (s *Server) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(s.port)) }

// DSN returns the address of one of the server's databases for the kind's driver.
func (s *Server) DSN(database string) string { return s.kind.dsn(s.Addr(), database) }

func (s *Server) command(args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = s.dir, runAs(s.kind.user)
	cmd.Env = append(os.Environ(), "TMPDIR="+s.dir)
	return cmd
}

// run runs a command as the server's user.
func (s *Server) run(args ...string) error {
	if out, err := s.command(args).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return nil
}

var errPortTaken = errors.New("another process has the port")

// startOnFreePort tries another port if another process has taken the port meanwhile.
func (s *Server) startOnFreePort() (err error) {
	for range 20 {
		if s.port, err = freePort(); err != nil {
			return fmt.Errorf("%s: %w", s.kind.name, err)
		}
		if err = s.start(); !errors.Is(err, errPortTaken) {
			return err
		}
	}
	return err
}

// freePort returns a port that was free a moment ago. It is below the ports for outgoing connections, so that a
// server finds its port free after a crash.
func freePort() (port int, err error) {
	for range 100 {
		port = 12000 + rand.IntN(18000)
		var ln net.Listener
		if ln, err = net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			return port, ln.Close()
		}
	}
	return 0, fmt.Errorf("no free port in 100 tries: %w", err)
}

// start runs the server, and returns when it replies. After an error, no server runs.
func (s *Server) start() error {
	log, err := os.Create(s.log())
	if err != nil {
		return err
	}
	defer log.Close()
	serve := s.kind.serve(s.bin, s.dir, s.data(), s.port, s.settings)
	cmd := s.command(append([]string{"/bin/sh", "-c", guard, "sh", s.kind.kill, s.dir}, serve...))
	cmd.Stdout, cmd.Stderr = log, log
	if s.guard, err = cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w", s.kind.name, err)
	}
	s.ended = make(chan struct{})
	go func(ended chan struct{}) {
		_ = cmd.Wait() // the exit code of a killed server does not matter
		close(ended)
	}(s.ended)
	if err := s.await(); err != nil {
		out, _ := os.ReadFile(s.log())
		s.crash()
		if bytes.Contains(out, []byte("ddress already in use")) {
			err = errPortTaken
		}
		return fmt.Errorf("%s: port %d: %w: %s", s.kind.name, s.port, err, out)
	}
	return nil
}

// Log returns what the server has logged.
func (s *Server) Log() (string, error) {
	text, err := os.ReadFile(s.log())
	return string(text), err
}

func (s *Server) log() string { return filepath.Join(s.dir, "log") }

// await waits for a reply from this server. Another one may have the port.
func (s *Server) await() error {
	db, err := sql.Open(s.kind.driver, s.DSN(s.kind.admin))
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	// Another process that has the port may accept the connection and never reply.
	go func(ended <-chan struct{}) {
		select {
		case <-ended:
			cancel()
		case <-ctx.Done():
		}
	}(s.ended)
	for {
		var dir string
		err := db.QueryRowContext(ctx, s.kind.dataDir).Scan(&dir)
		if err == nil && filepath.Clean(dir) == s.data() {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the server does not reply: %w", err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// crash kills the server and keeps its directory.
func (s *Server) crash() {
	_, _ = io.WriteString(s.guard, "crash\n") // fails if the server has already ended
	<-s.ended
}

// Crash kills the server and starts it again at the same address. It keeps committed transactions and rolls back open ones.
func (s *Server) Crash() error {
	s.crash()
	return s.restart()
}

// PowerCut is Crash for a machine that loses power. lose removes from the data directory what would not have been on
// the disk.
func (s *Server) PowerCut(lose func(data string) error) error {
	s.crash()
	if err := lose(s.data()); err != nil {
		return err
	}
	return s.restart()
}

func (s *Server) restart() (err error) {
	for end := time.Now().Add(startTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		// Another process that looks for a free port may have this one for a moment.
		if err = s.start(); !errors.Is(err, errPortTaken) {
			return err
		}
	}
	return err
}

// Stop kills the server and removes its directory.
func (s *Server) Stop() error {
	_ = s.guard.Close()
	<-s.ended
	return os.RemoveAll(s.dir)
}
