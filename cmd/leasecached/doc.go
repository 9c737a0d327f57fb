// Command leasecached runs one node of a Leasecache cluster. With the first argument
// "memcached" it accepts memcached's flags and replaces memcached.
//
// The code is in three packages below internal: config reads and validates the settings,
// node starts and stops the node, and standin translates memcached's command line.
package main
