package command

import (
	"errors"
	"fmt"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
)

const (
	mebibyte = 1 << 20
	// memcached's limits, in mebibytes
	minMemlimit = 8
	maxMemlimit = 1_000_000_000
)

// memLimit executes cache_memlimit, which changes --memory. The reply is sent after items were
// evicted to meet the new limit.
func (e *executor) memLimit(req *protocol.Request) {
	var n uint32
	ok := false
	if len(req.Args) > 0 {
		n, ok = protocol.Uint32(req.Args[0])
	}
	switch {
	case !ok:
		e.reply(req, wrongCommand)
		return
	case n < minMemlimit:
		e.reply(req, "MEMLIMIT_TOO_SMALL cannot set maxbytes to less than 8m")
		return
	case n > maxMemlimit:
		e.reply(req, "MEMLIMIT_ADJUST_FAILED input value is megabytes not bytes")
		return
	}
	err := e.node.Server.SetMemory(int64(n) * mebibyte)
	var refused *memory.BudgetError
	switch {
	case err == nil:
		e.reply(req, "OK")
	case errors.As(err, &refused) && refused.Least > 0:
		// memcached shrinks to any size, slowly. The reply is not memcached's
		// MEMLIMIT_TOO_SMALL, because its clients take that for success.
		e.reply(req, fmt.Sprintf("SERVER_ERROR cannot set maxbytes to less than %dm", (refused.Least+mebibyte-1)/mebibyte))
	case refused != nil:
		e.reply(req, "MEMLIMIT_ADJUST_FAILED out of bounds or unable to adjust")
	default:
		e.fail(req, err)
	}
}
