package standin

import "fmt"

// help begins like memcached's help, because test suites of clients read the
// version there. It does not name missing features: memcached's own tests look for words
// in it to decide what to test.
func help() string {
	return fmt.Sprintf("memcached %s\n", memcachedVersion) + helpText
}

const helpText = `In this mode leasecached replaces memcached and accepts its options. Values are stored in
memory only, there is no admin port, and without -l it accepts clients from every network.

-p, --port=<num>          TCP port (default: 11211); 0 opens none; -1 picks a free one and
                          writes it to the file that MEMCACHED_PORT_FILENAME names
-l, --listen=<addr>       addresses to listen on, separated by commas, each with an optional
                          :port (default: all addresses)
-s, --unix-socket=<file>  Unix socket to listen on, instead of a TCP port
-a, --unix-mask=<mask>    access mode of the Unix socket, in octal (default: 700)
-A, --enable-shutdown     let clients stop the server with "shutdown"
-d, --daemon              run in the background once the server is ready
-u, --user=<user>         user to run as; required for root
-P, --pidfile=<file>      write the process id to this file
-m, --memory-limit=<num>  memory in MiB (default: 64)
-I, --max-item-size=<num> maximum size of a value, with k or m (default: 1m, from 1k to 1024m)
-c, --conn-limit=<num>    maximum number of connections (default: 1024)
-t, --threads=<num>       threads to use (default: one for each core, as -m allows)
-R, --max-reqs-per-event  consecutive requests for one connection (default: 20)
-F, --disable-flush-all   refuse flush_all
-X, --disable-dumping     refuse stats cachedump, stats detail and lru_crawler metadump
-W, --disable-watch       refuse watch
-Y, --auth-file=<file>    require authentication; user:password, one on each line
-Z                        require TLS 1.3 on TCP ports
-v, --verbose             log important events; -vv also logs debug messages
-h, --help                print this and exit
-i, --license             print the license and exit
-V, --version             print the version and exit
-o, --extended            options separated by commas:
   - idle_timeout:        seconds after which an idle connection is closed (default: 0, never)
   - ssl_chain_cert:      with -Z: PEM file of the certificate and its intermediates
   - ssl_key:             PEM file of its key (default: the same file)
   - ssl_verify_mode:     client certificates: 0 none (default), 1 optional, 2 or 3 required
   - ssl_ca_cert:         PEM file of the CAs that verify client certificates

Ignored with a warning: -C -D -L -N -U -b -e -f -k -n -r, and the options of
-o for memcached's allocator, LRU, hash table and log.
Not supported: -M, -S and -B binary.
`

const license = `This is leasecached, under the license in its LICENSE file. It contains no code of
memcached.
`
