// Package cli has what all commands of leasectl share: the global flags, flags for keys and databases, the way to show a reply,
// and the errors that decide the exit code.
package cli
