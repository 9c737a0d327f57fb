// Package trial runs a cluster on this machine, with a process for each node, so that a user can try it out and break it.
package trial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Options of a Cluster.
type Options struct {
	Nodes  int    // number of nodes
	Port   int    // client port of the first node; its admin and cluster ports follow, and each further node is portStep higher
	Dir    string // for data and logs; "" for a temporary one, which Stop removes
	Binary string // path of leasecached; "" for the one next to this program, or in the PATH
	Flags  []string
}

// portStep is the distance between the ports of two nodes.
const portStep = 10

// Node is one leasecached process.
type Node struct {
	ID                     string
	Client, Admin, Cluster string // host:port
	Log                    string // path of the log file
	cmd                    *exec.Cmd
	exited                 chan struct{}
	err                    error // valid once exited is closed
}

// PID returns the process id.
func (n *Node) PID() int { return n.cmd.Process.Pid }

// Exited reports whether the process has ended, and its error.
func (n *Node) Exited() (bool, error) {
	select {
	case <-n.exited:
		return true, n.err
	default:
		return false, nil
	}
}

// LastLogLine returns the last line of the node's log, or why it cannot be read.
func (n *Node) LastLogLine() string {
	text, err := os.ReadFile(n.Log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}

// Cluster is a set of nodes that Start has started.
type Cluster struct {
	Nodes []*Node
	dir   string
	temp  bool
}

// Start starts the nodes; the first one forms a cluster and the others join it. If a port is in use it starts none. Call Stop
// afterwards, also after an error.
func Start(o Options) (*Cluster, error) {
	c := &Cluster{dir: o.Dir}
	binary, err := findBinary(o.Binary)
	if err != nil {
		return c, err
	}
	if c.dir == "" {
		if c.dir, err = os.MkdirTemp("", "leasecache-"); err != nil {
			return c, err
		}
		c.temp = true
	} else if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return c, err
	}
	nodes := make([]*Node, o.Nodes)
	for i := range nodes {
		at := func(offset int) string { return "127.0.0.1:" + strconv.Itoa(o.Port+i*portStep+offset) }
		nodes[i] = &Node{ID: fmt.Sprintf("n%d", i+1), Client: at(0), Admin: at(1), Cluster: at(2)}
		if err := nodes[i].portsFree(); err != nil {
			return c, err
		}
	}
	for i, n := range nodes {
		n.Log = filepath.Join(c.dir, n.ID+".log")
		args := []string{"--node-id", n.ID, "--data-dir", filepath.Join(c.dir, n.ID),
			"--listen", n.Client, "--admin", n.Admin, "--cluster", n.Cluster}
		if i > 0 {
			args = append(args, "--join", c.Nodes[0].Cluster)
		}
		if err := n.start(binary, append(args, o.Flags...)); err != nil {
			return c, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c, nil
}

// portsFree returns an error if another program uses one of the node's ports. That program may be a node of another cluster. The other
// nodes would join that cluster and become voters there, and it would lose its majority when they are stopped.
func (n *Node) portsFree() error {
	for _, addr := range []string{n.Client, n.Admin, n.Cluster} {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("%s: %w: stop the program that uses it, such as `make run`, or use other ports, such as --port 21211", n.ID, err)
		}
		if err := ln.Close(); err != nil {
			return err
		}
	}
	return nil
}

func findBinary(binary string) (string, error) {
	if binary != "" {
		return binary, nil
	}
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), "leasecached")
		if _, err := os.Stat(beside); err == nil {
			return beside, nil
		}
	}
	path, err := exec.LookPath("leasecached")
	if err != nil {
		return "", errors.New("cannot find leasecached next to leasectl or in the PATH: use --leasecached PATH")
	}
	return path, nil
}

func (n *Node) start(binary string, args []string) error {
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own copy
	cmd := exec.Command(binary, args...)
	cmd.Stderr = log
	// With a process group of its own the node does not get the terminal's ctrl-C. Stop ends the nodes instead.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w", binary, err)
	}
	n.cmd = cmd
	n.exited = make(chan struct{})
	go func() {
		n.err = n.cmd.Wait()
		close(n.exited)
	}()
	return nil
}

// Restart starts a node that has exited, with its former flags and data directory.
func (n *Node) Restart() error { return n.start(n.cmd.Path, n.cmd.Args[1:]) }

// stopTimeout is how long the processes may take to stop before they are killed.
const stopTimeout = 15 * time.Second

// Stop stops all processes and removes a temporary directory. It keeps the directory if a process had to be killed, for its log.
func (c *Cluster) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	for _, n := range c.Nodes {
		_ = n.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	}
	var errs []error
	for _, n := range c.Nodes {
		select {
		case <-n.exited:
		case <-ctx.Done():
			errs = append(errs, fmt.Errorf("%s did not stop within %v and was killed; see its log %s", n.ID, stopTimeout, n.Log))
			_ = n.cmd.Process.Kill()
			<-n.exited
		}
	}
	if c.temp && len(errs) == 0 {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
