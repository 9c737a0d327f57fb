// Command leasecached runs one node of a Leasecache cluster.
//
// Command has four steps: ParseFlags reads the settings, Validate checks them
// together, Run serves until its context ends, Close stops in order. So a test can
// start several nodes in one process. What belongs to the process, signals and exit
// codes, is in main.go only.
//
// settings.go is the only source of flags, environment variables and keys of the
// configuration file, of --help and of docs/reference/leasecached.toml.
package main
