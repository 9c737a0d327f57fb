package standin

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

// portFileVariable names a file for the port. Test suites that start memcached on any
// free port read it.
const portFileVariable = "MEMCACHED_PORT_FILENAME"

// writePorts writes one line for each address family and address, as memcached does.
// asked has the addresses as they were configured. The file appears under its name only
// when it is complete.
func writePorts(path string, asked []string, addrs []net.Addr) error {
	var text strings.Builder
	for i, a := range addrs {
		tcp, ok := a.(*net.TCPAddr)
		if !ok {
			continue
		}
		v4 := tcp.IP.To4() != nil
		if v4 || strings.HasPrefix(asked[i], ":") { // without a host the port is open for both families
			fmt.Fprintf(&text, "TCP INET: %d\n", tcp.Port)
		}
		if !v4 {
			fmt.Fprintf(&text, "TCP INET6: %d\n", tcp.Port)
		}
	}
	return replaceFile(path, ".lck", text.String())
}

// writePID writes the process id. Like memcached, it only warns if the file names a running
// process, because the system may have given the old id to another program.
func writePID(path string, log *slog.Logger) error {
	if old, err := os.ReadFile(path); err == nil {
		line, _, _ := strings.Cut(string(old), "\n")
		if pid, err := strconv.Atoi(line); err == nil && pid > 0 && running(pid) {
			log.Warn("the pid file names a running process; replacing the file", "file", path, "pid", pid)
		}
	}
	return replaceFile(path, ".tmp", pidLine())
}

func pidLine() string { return strconv.Itoa(os.Getpid()) + "\n" }

// removePID removes the file of writePID, unless another process has replaced it since.
func removePID(path string) error {
	if text, err := os.ReadFile(path); err != nil || string(text) != pidLine() {
		return nil
	}
	return os.Remove(path)
}

// replaceFile writes a file through a temporary one, whose suffix is the one that memcached uses.
func replaceFile(path, tempSuffix, text string) error {
	return atomicfile.Write(path, []byte(text), atomicfile.Options{Mode: 0o644, Durability: atomicfile.SyncNothing, TempSuffix: tempSuffix})
}
