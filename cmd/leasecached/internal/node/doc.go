// Package node runs one node of a Leasecache cluster. It connects the server, the admin port,
// the disk tier and the cluster's consensus, and starts and stops them in the right order.
//
// A Command has four steps: ParseFlags reads the settings, Validate checks them together, Run
// serves until its context ends, and Close stops the node. These steps change nothing that
// belongs to the whole process except the heap limit, so a test can run several nodes in one
// process. Main adds signals and exit codes.
//
// The main files are:
//
//	command.go, stop.go   the order of a start and of a clean stop
//	process.go, errors.go signals and exit codes
//	check.go              --check-config
//	ports.go              the servers for clients and administrators
//	keeper.go, member.go  the data directory and membership in the cluster
//	warm.go               saving and loading values for a warm restart
//	load_durable.go       the checks before durable values are loaded; package journaldir has their journal
package node
