package standin

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/cmd/leasecached/internal/node"
	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/server"
)

// Main runs the program in memcached's place and returns the exit code.
func Main(args []string, stdout, stderr io.Writer) int {
	err := run(args, stdout, stderr)
	var r refusal
	switch {
	case err == nil:
		return 0
	case errors.As(err, &r):
		if r.text != "" {
			fmt.Fprintln(stderr, r.text)
		}
		return r.code
	}
	fmt.Fprintln(stderr, node.ErrorLine(err))
	return node.ExitCode(err)
}

func run(args []string, stdout, stderr io.Writer) error {
	s, err := parseFlags(args)
	if err != nil {
		return err
	}
	if s.output != "" {
		_, err := io.WriteString(stdout, s.output)
		return err
	}
	if err := s.makePathsAbsolute(); err != nil {
		return err
	}
	cfg, err := s.toConfig(stderr)
	if err != nil {
		return err
	}
	me, err := s.identity()
	if err != nil {
		return err
	}
	if s.detach && !detached() {
		return detach(args)
	}
	c := node.NewCommand(nil, stdout, stderr)
	c.Configure(cfg)
	c.BeforeServe = func(log *slog.Logger, addrs []net.Addr) error { return s.beforeServe(&cfg, log, addrs, me) }
	err = s.memcachedError(c.ServeUntilSignal(syscall.SIGUSR1)) // memcached also stops cleanly on SIGUSR1
	if s.wrotePID && s.detach {
		err = errors.Join(err, removePID(s.pidFile))
	}
	return err
}

// makePathsAbsolute keeps the paths valid after -d has changed the directory.
func (s *flags) makePathsAbsolute() (err error) {
	for _, path := range []*string{&s.socket, &s.pidFile, &s.authFile, &s.tls.cert, &s.tls.key, &s.tls.ca} {
		if *path != "" && s.detach && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	return err
}

// toConfig translates memcached's flags. With -vv stderr also gets the requests and replies
// of clients.
func (s *flags) toConfig(stderr io.Writer) (config.Config, error) {
	cfg, err := config.Defaults()
	if err != nil {
		return cfg, err
	}
	addresses, err := s.addresses()
	if err != nil {
		return cfg, err
	}
	cfg.Listen = server.NoPort
	if len(addresses) > 0 {
		cfg.Listen, cfg.MoreListen = addresses[0], addresses[1:]
	}
	cfg.Admin, cfg.Ephemeral, cfg.Insecure = server.NoPort, true, true
	cfg.MaxConnections, cfg.Threads = s.conns, s.cores
	cfg.MaxItemSize = int(s.maxItem)
	// memcached allows values of up to half its memory.
	cfg.Memory = max(s.memory, config.MinItemsInMemory*s.maxItem)
	cfg.Denied, cfg.AllowShutdown = s.denied, s.shutdown
	cfg.UnixSocket, cfg.UnixMode, cfg.AuthFile = s.socket, s.mode, s.authFile
	cfg.RequestsPerEvent, cfg.IdleTimeout = s.requestsPerEvent, time.Duration(s.idle)*time.Second
	switch s.verbose {
	case 0:
		cfg.LogLevel = slog.LevelWarn
	case 1:
		cfg.LogLevel = slog.LevelInfo
	default:
		cfg.LogLevel, cfg.Trace = slog.LevelDebug, stderr
	}
	err = s.tls.apply(&cfg)
	return cfg, err
}

// beforeServe runs when the ports are open and no client is served yet. The order matters:
//
//  1. the ports are open, which may have required root privileges;
//  2. drop the privileges, before the first byte of a client is read;
//  3. write the files, as the same user that will later remove them;
//  4. release the process that started this one. It finds all of that done.
func (s *flags) beforeServe(cfg *config.Config, log *slog.Logger, addrs []net.Addr, me identity) error {
	if s.socket != "" {
		if err := me.chown(s.socket); err != nil {
			return err
		}
	}
	if err := me.assume(log); err != nil {
		return err
	}
	if path := os.Getenv(portFileVariable); path != "" && s.socket == "" {
		if err := writePorts(path, append([]string{cfg.Listen}, cfg.MoreListen...), addrs); err != nil {
			log.Warn("cannot write the port file; continuing without it", "variable", portFileVariable, "error", err)
		}
	}
	if s.pidFile != "" {
		err := writePID(s.pidFile, log)
		if err != nil {
			log.Warn("cannot write the pid file; continuing without it", "error", err)
		}
		s.wrotePID = err == nil
	}
	s.warn(log, addrs)
	if s.detach && detached() {
		return finishDetach(s.verbose > 0)
	}
	return nil
}

// warn logs where this program differs from memcached, and what new users may overlook.
func (s *flags) warn(log *slog.Logger, addrs []net.Addr) {
	if len(s.ignored) > 0 {
		log.Warn("ignoring options of memcached that have no effect here", "options", strings.Join(s.ignored, " "))
	}
	if s.socket != "" && (s.listen != "" || s.tcpGiven && s.port != 0) {
		log.Warn("no port is opened: -s takes the place of -p and -l, as in memcached", "unix", s.socket)
	}
	if s.udp != 0 {
		log.Warn("UDP is not supported; serving TCP only", "option", fmt.Sprintf("-U %d", s.udp))
	}
	if s.memory < config.MinItemsInMemory*s.maxItem {
		log.Warn("using more memory than -m allows, because values of this size need it",
			"m", bytesize.Format(s.memory), "I", bytesize.Format(s.maxItem), "memory", bytesize.Format(config.MinItemsInMemory*s.maxItem))
	}
	if s.threads > 64 {
		log.Warn("more than 64 threads are rarely useful", "t", s.threads)
	}
	for _, a := range addrs {
		if tcp, ok := a.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
			log.Info("other machines can reach this address, as with memcached; -l 127.0.0.1 prevents that", "address", a.String())
		}
	}
}

// memcachedError translates a failure to listen into memcached's message and exit code.
func (s *flags) memcachedError(err error) error {
	if !errors.Is(err, server.ErrListen) {
		return err
	}
	why := strings.TrimPrefix(err.Error(), server.ErrListen.Error()+": ")
	var op *net.OpError
	var no syscall.Errno
	if errors.As(err, &op) && errors.As(op.Err, &no) {
		why = strings.ToUpper(no.Error()[:1]) + no.Error()[1:]
		if no == syscall.EADDRINUSE {
			why += "\nuse another port with -p, or another address with -l" // a line of its own, after memcached's
		}
	}
	switch {
	case s.socket != "":
		return refuse(exitOS, "failed to listen on UNIX socket: %s: %s", s.socket, why)
	case s.listen != "":
		return refuse(exitOS, "failed to listen on one of interface(s) %s: %s", s.listen, why)
	}
	return refuse(exitOS, "failed to listen on TCP port %d: %s", s.port, why)
}
