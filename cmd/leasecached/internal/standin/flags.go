package standin

import (
	"io/fs"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/internal/build"
)

// memcachedOptions has the options of memcached 1.6.47, and -D, which has no long name.
var memcachedOptions = []option{
	{'a', "unix-mask", needsArg}, {'A', "enable-shutdown", noArg}, {'Z', "enable-ssl", noArg},
	{'p', "port", needsArg}, {'s', "unix-socket", needsArg}, {'U', "udp-port", needsArg},
	{'m', "memory-limit", needsArg}, {'M', "disable-evictions", noArg}, {'c', "conn-limit", needsArg},
	{'k', "lock-memory", noArg}, {'h', "help", noArg}, {'i', "license", noArg}, {'V', "version", noArg},
	{'r', "enable-coredumps", noArg}, {'v', "verbose", mayHaveArg}, {'d', "daemon", noArg},
	{'l', "listen", needsArg}, {'u', "user", needsArg}, {'P', "pidfile", needsArg},
	{'f', "slab-growth-factor", needsArg}, {'n', "slab-min-size", needsArg}, {'t', "threads", needsArg},
	{'D', "", needsArg}, {'L', "enable-largepages", noArg}, {'R', "max-reqs-per-event", needsArg},
	{'C', "disable-cas", noArg}, {'b', "listen-backlog", needsArg}, {'B', "protocol", needsArg},
	{'I', "max-item-size", needsArg}, {'S', "enable-sasl", noArg}, {'F', "disable-flush-all", noArg},
	{'X', "disable-dumping", noArg}, {'W', "disable-watch", noArg}, {'Y', "auth-file", needsArg},
	{'e', "memory-file", needsArg}, {'o', "extended", needsArg}, {'N', "napi-ids", needsArg},
}

// set applies one option. It makes memcached's own checks, with memcached's messages.
func (s *flags) set(letter byte, value string) error {
	switch letter {
	case 'h':
		s.output = help()
	case 'i':
		s.output = "memcached " + memcachedVersion + "\n\n" + license
	case 'V':
		s.output = "memcached " + memcachedVersion + " leasecache " + build.Version() + "\n"
	case 'p':
		s.port, s.tcpGiven = atoi(value), true
	case 'U':
		s.udp = atoi(value)
	case 'l':
		switch {
		case s.listen == "":
			s.listen = value
		case !strings.Contains(s.listen, value): // memcached also ignores repetitions
			s.listen += "," + value
		}
	case 's':
		s.socket = value
	case 'a':
		mode, err := strconv.ParseUint(value, 8, 32)
		if err != nil || mode > 0o777 {
			return refuse(exitUsage, "-a %.20s is not an access mode in octal, such as 700", value)
		}
		s.mode = fs.FileMode(mode)
	case 'A':
		s.shutdown = true
	case 'F':
		s.denied.Flush = true
	case 'X':
		s.denied.Dump = true
	case 'W':
		s.denied.Watch = true
	case 'Y':
		s.authFile = value
	case 'u':
		s.user = value
	case 'd':
		s.detach = true
	case 'P':
		s.pidFile = value
	case 'v':
		s.verbose++
	case 'm':
		s.memory = int64(atoi(value)) << 20
	case 'I':
		s.maxItem = itemSize(value)
	case 'o':
		return s.extended(value)
	case 'Z':
		s.tls.on = true
	case 'B', 'M', 'S':
		return s.unsupported(letter, value)
	case 'c':
		s.conns = atoi(value)
		return requirePositive(s.conns, "Maximum connections must be greater than 0")
	case 't':
		s.threads = atoi(value)
		s.cores = s.threads
		return requirePositive(s.threads, "Number of threads must be greater than 0")
	case 'R':
		s.requestsPerEvent = atoi(value)
		return requirePositive(s.requestsPerEvent, "Number of requests per event must be greater than 0")
	default:
		return s.ignore(letter, value)
	}
	return nil
}

// unsupported rejects the options that cannot be ignored, because the user would not get
// what the option promises.
func (s *flags) unsupported(letter byte, value string) error {
	switch {
	case letter == 'M':
		return refuse(exitUsage, "-M is not supported: when it is full, this cache evicts items and does not reject stores; leave -M out")
	case letter == 'S':
		return refuse(exitUsage, "This server is not built with SASL support. Its clients speak the text protocol: leave -S out, and see -Y for passwords there.")
	case value == "binary":
		return refuse(exitUsage, "The binary protocol is not supported: leave -B out, and switch the clients to the text (ASCII) protocol.")
	case value != "auto" && value != "ascii":
		return refuse(exitUsage, "Invalid value for binding protocol: %s\n -- should be one of auto, binary, or ascii", value)
	}
	s.protocol = value
	return nil
}

// ignore accepts options that have no effect here. It checks their values as memcached
// does, and warn logs their names.
func (s *flags) ignore(letter byte, value string) error {
	word := "-" + string(letter)
	if value != "" {
		word += " " + value
	}
	s.ignored = append(s.ignored, word)
	switch letter {
	case 'f':
		if atof(value) <= 1 {
			return refuse(1, "Factor must be greater than 1")
		}
	case 'n':
		return requirePositive(atoi(value), "Chunk size must be greater than 0")
	case 'N':
		s.napi = atoi(value)
		return requirePositive(s.napi, "Maximum number of NAPI IDs must be greater than 0")
	case 'D':
		if value == "" {
			return refuse(1, "No delimiter specified")
		}
	}
	return nil
}

func requirePositive(n int, text string) error {
	if n <= 0 {
		return refuse(1, "%s", text)
	}
	return nil
}

// itemSize parses the value of -I: a number of bytes, KiB with k, or MiB with m.
func itemSize(value string) int64 {
	n := int64(atoi(value))
	switch {
	case strings.HasSuffix(value, "k"), strings.HasSuffix(value, "K"):
		n <<= 10
	case strings.HasSuffix(value, "m"), strings.HasSuffix(value, "M"):
		n <<= 20
	}
	return n
}
