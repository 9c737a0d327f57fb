// Package standin implements `leasecached memcached …`, which replaces memcached in a start
// script or a test suite. It translates memcached's flags to a config.Config and runs a node
// with it.
//
// The defaults are memcached's: one cache in memory, open to all networks, without an admin
// port. The environment variables and the configuration file of leasecached are ignored. Error
// messages and exit codes are memcached's wherever it has the same error, because scripts and
// test suites check them.
//
// Of memcached's own tests (1.6.45), 36 files pass against this mode. The others need its slab classes, its exact order of
// evictions, UDP, the binary protocol, -M, -e or a debug build.
package standin
