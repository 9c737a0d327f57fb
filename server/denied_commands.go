package server

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// Denied are the commands that clients may not use, like memcached's options -F, -X and -W.
type Denied struct {
	Flush bool
	Dump  bool // all commands that list keys: lru_crawler metadump and mgdump, stats cachedump and detail
	Watch bool
}

// denied rejects the command if is is set.
func (e *executor) denied(req *protocol.Request, is bool, text string) bool {
	if is {
		e.replyLine(req, text+"\r\n", stats.Error)
	}
	return is
}
