// Package target runs the servers that are measured: each on one core, in a temporary directory.
// They end with the bench.
package target

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/internal/test/bench/load"
)

// Family is a server program, whatever its version.
type Family string

const (
	Leasecached Family = "leasecached"
	Memcached   Family = "memcached"
	Redis       Family = "redis"
)

// Kind is a server program that can be started.
type Kind struct {
	Name    string // on the page
	Family  Family
	Version string
	Path    string
	Flags   []string // added to the command line
}

// Dialect is the usual way to get a value from the server.
func (k *Kind) Dialect() load.Dialect {
	if k.Family == Redis {
		return load.RESP
	}
	return load.Classic
}

var version = regexp.MustCompile(`\d+\.\d+\.\d+\S*`)

// Find returns the server that a command starts: a program, which may be followed by flags. The
// program can be a path, or a name to find in PATH. A path with blanks cannot be followed by flags.
func Find(f Family, command string) (*Kind, error) {
	words := strings.Fields(command)
	if _, err := exec.LookPath(command); err == nil {
		words = []string{command} // the path may contain blanks
	}
	path, err := exec.LookPath(words[0])
	if err != nil {
		return nil, err
	}
	out, err := exec.Command(path, "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s --version: %w", path, err)
	}
	k := &Kind{Family: f, Path: path, Version: version.FindString(string(out)), Flags: words[1:]}
	k.Name = string(f)
	if strings.HasPrefix(string(out), "Valkey") { // it has the flags and the protocol of Redis
		k.Name = "Valkey"
	}
	if f != Leasecached {
		k.Name += " " + k.Version
	}
	return k, nil
}

// args is the command line: one thread, nothing on disk unless the options say so, and limits that no experiment reaches.
func (k *Kind) args(o Options, port, admin, peers string) []string {
	memory, conns := strconv.FormatInt(o.Memory, 10), strconv.Itoa(o.Conns)
	var a []string
	switch k.Family {
	case Memcached:
		a = []string{"-l", "127.0.0.1", "-p", port, "-U", "0", "-t", "1", "-m", strconv.FormatInt(o.Memory>>20, 10), "-c", conns}
		if os.Geteuid() == 0 {
			a = append(a, "-u", "root")
		}
		if o.Disk > 0 {
			a = append(a, "-o", fmt.Sprintf("ext_path=%s:%dM", diskPath, o.Disk>>20))
		}
	case Redis:
		a = []string{"--bind", "127.0.0.1", "--port", port, "--save", "", "--appendonly", "no", "--daemonize", "no",
			"--maxclients", conns, "--maxmemory", memory, "--maxmemory-policy", "allkeys-lru"}
	default:
		a = []string{"--listen", "127.0.0.1:" + port, "--admin", "127.0.0.1:" + admin, "--threads", "1", "--memory", memory,
			"--max-connections", conns, "--log-level", "warn"}
		if o.Disk > 0 {
			a = append(a, "--disk", diskPath, "--disk-size", strconv.FormatInt(o.Disk, 10))
		}
		if o.Notes {
			a = append(a, "--data-dir", "data", "--cluster", "127.0.0.1:"+peers)
		} else {
			a = append(a, "--ephemeral")
		}
	}
	return slices.Concat(a, o.Flags, k.Flags)
}
