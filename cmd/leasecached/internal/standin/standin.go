package standin

import (
	"io/fs"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/server"
)

// Name is the first argument that selects this mode.
const Name = "memcached"

// memcachedVersion is the version whose flags and messages are reproduced.
const memcachedVersion = "1.6.47"

// flags holds memcached's command line after parsing.
type flags struct {
	port             int // -1: any free port
	listen           string
	tcpGiven         bool
	udp              int
	memory           int64
	maxItem          int64
	conns            int
	threads          int
	cores            int // -t if given, else 0 for all cores
	requestsPerEvent int // -R
	idle             int // seconds
	user             string
	socket           string
	mode             fs.FileMode
	authFile         string
	tls              tlsFlags
	pidFile          string
	wrotePID         bool // this process wrote pidFile
	detach           bool
	verbose          int
	shutdown         bool
	denied           server.Denied
	protocol         string // of -B; only the text protocol is served
	napi             int
	hotPct           int
	warmPct          int
	tempTTL          bool
	noMaint          bool
	output           string   // print this and exit
	ignored          []string // options without an effect in leasecached
}

// parseFlags parses memcached's flags. An error is a refusal.
func parseFlags(args []string) (*flags, error) {
	s := &flags{
		port: 11211, memory: 64 << 20, maxItem: 1 << 20, conns: 1024, threads: 4, requestsPerEvent: 20,
		mode: 0o700, hotPct: 20, warmPct: 40,
	}
	rest, err := getopt(memcachedOptions, args, func(letter byte, value string) error {
		if s.output != "" {
			return nil // memcached ignores the options that follow
		}
		return s.set(letter, value)
	})
	if err != nil {
		return nil, err
	}
	s.ignored = append(s.ignored, rest...)
	if s.output != "" {
		return s, nil
	}
	return s, s.check()
}

// check validates combinations of options, with memcached's checks in memcached's order.
func (s *flags) check() error {
	switch {
	case s.napi > s.threads:
		return refuse(exitUsage, "Number of napi_ids(%d) cannot be greater than number of threads(%d)", s.napi, s.threads)
	case s.maxItem < config.MinItemSize:
		return refuse(exitUsage, "Item max size cannot be less than 1024 bytes.")
	case s.maxItem > s.memory/2:
		return refuse(exitUsage, "Cannot set item size limit higher than 1/2 of memory max.")
	case s.maxItem > config.ItemSizeLimit:
		return refuse(exitUsage, "Cannot set item size limit higher than a gigabyte.")
	case s.hotPct+s.warmPct > 80:
		return refuse(exitUsage, "hot_lru_pct + warm_lru_pct cannot be more than 80%% combined")
	case s.tempTTL && s.noMaint:
		return refuse(exitUsage, "temporary_ttl requires lru_maintainer to be enabled")
	case s.authFile != "" && s.protocol == "auto":
		return refuse(exitUsage, "ERROR: You cannot allow the BINARY protocol while using ascii authentication tokens.")
	case s.authFile != "" && s.udp != 0:
		return refuse(exitUsage, "Cannot use UDP with ascii authentication enabled (-U 0 to disable)")
	}
	if s.udp != 0 && !s.tcpGiven {
		s.port = s.udp
	}
	if s.port > 65535 {
		return refuse(exitUsage, "ERROR: Invalid port number %d.", s.port)
	}
	if s.port == 0 && s.socket == "" {
		return refuse(exitUsage, "-p 0 turns TCP off, and without -s no client could connect: give a port or a socket")
	}
	return nil
}
