package server

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The client does not read, so its fill waits behind unread replies.
func TestFillBehindUnreadRepliesReleasesItsLease(t *testing.T) {
	s := start(t, nil)
	holder, next := dial(t, s), dial(t, s)
	value := strings.Repeat("v", 1<<20)
	next.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	next.expect("STORED")
	token := holder.lease("k")
	next.send("lg k w60000\n")
	holder.send(strings.Repeat("get big\n", 64) + "ls k 100 L" + token + "\nabc")
	line, err := holder.r.ReadString('\n') // the batch has arrived completely
	require.NoError(t, err)
	require.Contains(t, line, "VALUE big")
	require.NoError(t, holder.nc.(*net.TCPConn).SetLinger(0)) // close with a reset
	require.NoError(t, holder.nc.Close())
	require.Contains(t, next.line(), "LE L")
}
