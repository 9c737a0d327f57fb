package node

import "syscall"

const (
	idleFiles    = 20 // files that a node without connections has open, plus a few spare ones
	filesPerLoop = 3

	// For the admin port, the log, the disk and other nodes, with up to ten connections to each.
	minOtherFiles, maxOtherFiles = 64, 1024

	// The disk tier keeps a quarter of the limit open, within these bounds.
	minDiskFiles, maxDiskFiles = 74, 8192
)

// limitConnections lowers the maximum of client connections if the system does not allow
// so many open files. Otherwise clients could take all of them, and health checks, other
// nodes and the disk would get none. Go has raised the soft limit to the hard one.
func (c *Command) limitConnections() {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		c.log.Warn("cannot read the limit of open files", "error", err)
		return
	}
	files := uint64(limit.Cur)
	if c.Config.Disk != "" {
		c.diskFiles = int(max(minDiskFiles, min(files/4, maxDiskFiles)))
		files -= min(files, uint64(c.diskFiles))
	}
	wanted := c.Config.MaxConnections
	if fit := connectionsWithin(files, loops(&c.Config)); fit < uint64(wanted) {
		c.Config.MaxConnections = int(fit)
		c.log.Warn("the limit of open files (ulimit -n) is too low for so many connections; accepting fewer",
			"open_files", limit.Cur, "wanted", wanted, "max_connections", fit)
	}
}

// connectionsWithin returns how many client connections fit into a limit of open files.
// It reserves an eighth for other files, but at most half of what an idle node leaves unused.
func connectionsWithin(files uint64, loops int) uint64 {
	idle := uint64(idleFiles + filesPerLoop*loops)
	if files < idle+2 {
		return 1
	}
	others := max(minOtherFiles, min(files/8, maxOtherFiles))
	return files - idle - min(others, (files-idle)/2)
}
