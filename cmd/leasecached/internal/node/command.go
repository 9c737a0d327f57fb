package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/build"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/resident"
	"github.com/leasecache/leasecache/server"
)

// Command runs one node, from reading its settings to its clean stop. Call
// ParseFlags, Validate, Run and Close in this order.
type Command struct {
	// Config is set by ParseFlags or Configure.
	Config config.Config
	// FlagHint, unless it is empty, is added to the message about an unknown flag.
	FlagHint string
	// BeforeServe, unless it is nil, is called when the ports are open and no client is served
	// yet. It gets the node's log and the addresses for clients. An error ends the start.
	BeforeServe func(log *slog.Logger, addrs []net.Addr) error

	environ     []string
	stdout      io.Writer
	stderr      *logWriter
	unknownVars []string // environment variables with our prefix that are not settings
	log         *slog.Logger
	listen      func(*Command) (service, error)
	available   func() (bytes int64, source string, err error) // see resident.Available

	reload         chan os.Signal  // SIGHUP: reload the certificates and the authentication file
	signalRepeated context.Context // ends at the second signal to stop
	ready          chan struct{}

	// Set by Run.
	audit     *slog.Logger // nil without --audit-log
	diskFiles int          // how many files the disk tier may keep open
	certs     *certs.Store // nil without TLS
	keeper    keeper
	member    *member // nil with --ephemeral
	service   service
	served    chan error // the result of service.Serve
	closed    bool
}

// NewCommand makes a command that reads its settings from environ (NAME=value), and
// writes help and version to stdout and the log to stderr.
func NewCommand(environ []string, stdout, stderr io.Writer) *Command {
	return &Command{
		environ: environ, stdout: stdout, stderr: &logWriter{to: stderr},
		log:    slog.New(slog.DiscardHandler),
		listen: listen, available: resident.Available,
		reload:         make(chan os.Signal, 1),
		signalRepeated: context.Background(),
		ready:          make(chan struct{}),
	}
}

// execute runs all steps, for callers that do nothing between them.
func (c *Command) execute(ctx context.Context, args []string) error {
	if err := c.ParseFlags(args); err != nil {
		return err
	}
	return c.serve(ctx)
}

// serve runs the steps that follow ParseFlags.
func (c *Command) serve(ctx context.Context) error {
	if err := c.Validate(); err != nil {
		return err
	}
	context.AfterFunc(c.signalRepeated, c.logRepeatedSignal) // only now is the log set up
	if c.Config.Threads == 0 {
		c.Config.Threads = defaultThreads(runtime.GOMAXPROCS(0), c.Config.Memory)
	}
	runtime.GOMAXPROCS(processors(&c.Config)) // this affects the whole process, so Run must not set it
	err := c.Run(ctx)
	if closed := c.Close(); err == nil {
		err = closed
	}
	return err
}

// ParseFlags reads the settings from args (without the program's name), the
// environment and the configuration file. It returns a config.UsageError for mistakes.
// After printing --help or --version it returns an error for which ExitCode is 0.
func (c *Command) ParseFlags(args []string) error {
	cfg, unknown, err := config.Read(args, c.environ, c.FlagHint)
	if errors.Is(err, config.ErrHelp) {
		fmt.Fprint(c.stdout, config.Help())
		return errPrinted
	}
	if err != nil {
		return err
	}
	if cfg.Version {
		fmt.Fprint(c.stdout, build.Line("leasecached"))
		return errPrinted
	}
	c.unknownVars = unknown
	c.Configure(cfg)
	return nil
}

// Configure sets the settings directly, for a caller that does not use ParseFlags.
func (c *Command) Configure(cfg config.Config) {
	c.Config = cfg
	c.openLog()
}

// Run serves until ctx ends or a client sends "shutdown", and then returns nil. It
// returns an error if the node fails. Call Close in both cases.
func (c *Command) Run(ctx context.Context) (err error) {
	defer func() { err = c.suggestDataDir(err) }()
	if len(c.unknownVars) > 0 {
		c.log.Warn("ignoring unknown environment variables", "names", c.unknownVars)
	}
	if err := c.openAudit(); err != nil {
		return err
	}
	c.applyLimits()
	running, stop := context.WithCancel(ctx)
	defer stop()
	if err := c.startTLS(running); err != nil {
		if ctx.Err() != nil {
			return nil // stopped while it waited for its certificate
		}
		return err
	}
	// Open the directory first. Its lock proves that no other process serves it, and
	// clients must not reach a node before it knows its cluster.
	if err := c.openKeeper(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // stopped while it waited for other nodes
		}
		return err
	}
	// Open the ports before anything is served, so that a port in use fails
	// the start, and the log shows the number that port 0 was given.
	if c.service, err = c.listen(c); err != nil {
		return err
	}
	if c.BeforeServe != nil {
		if err := c.BeforeServe(c.log, c.service.Addrs()); err != nil {
			return err
		}
	}
	if c.member != nil {
		if err := c.member.SaveIdentity(); err != nil {
			return err
		}
	}
	c.Config.WarnReadableSecrets(c.log)
	c.served = make(chan error, 1)
	go func() { c.served <- c.service.Serve() }()
	for listening := c.service.Listening(); ; {
		select {
		case <-listening:
			listening = nil
			c.announce()
		case <-ctx.Done():
			return nil
		case <-c.service.ShutdownAsked():
			c.log.Info("a client sent the shutdown command; stopping")
			return nil
		case err := <-c.served:
			c.served <- nil // for Close
			if err == nil {
				err = errors.New("the server stopped unexpectedly")
			}
			return err
		case <-c.reload:
			c.reloadFiles()
		}
	}
}

// announce tells the log, the callers of Ready and systemd that clients can connect.
func (c *Command) announce() {
	c.log.Info("serving", "listen", c.listening(), "admin", c.service.AdminAddr(), "peers", c.member.peerAddr(), "unix", c.Config.UnixSocket,
		"node", c.keeper.Node(), "cluster", c.keeper.Cluster(), "shards", c.keeper.Shards(), "version", build.Version())
	close(c.ready)
	c.notifySystemd("READY=1\nSTATUS=serving")
}

// reloadFiles says what it has done, because an operator may expect a reload to apply the configuration file.
func (c *Command) reloadFiles() {
	var read []string
	if c.certs.Reload() {
		read = append(read, "the certificates")
	}
	if err := c.service.Reload(); err != nil {
		c.log.Error("cannot reload the authentication file; keeping the previous users", "error", err)
	} else if c.Config.AuthFile != "" {
		read = append(read, "the authentication file")
	}
	c.log.Info("a reload reads only the certificates and the authentication file; all other settings need a restart",
		"read_again", cmp.Or(strings.Join(read, " and "), "nothing"))
}

// Ready returns a channel that is closed when the node serves. Addr and AdminAddr
// must not be called before.
func (c *Command) Ready() <-chan struct{} { return c.ready }

// Addr is the address for clients: host:port, or the path of the Unix socket if
// there is no port.
func (c *Command) Addr() string { return c.service.Addr() }

// listening lists the addresses of all client ports, with their actual numbers.
func (c *Command) listening() string {
	var all []string
	for _, a := range c.service.Addrs() {
		if a.Network() != "unix" {
			all = append(all, a.String())
		}
	}
	if len(all) == 0 {
		return server.NoPort
	}
	return strings.Join(all, ",")
}

// AdminAddr is the address of the admin HTTP server, host:port, or server.NoPort.
func (c *Command) AdminAddr() string { return c.service.AdminAddr() }
