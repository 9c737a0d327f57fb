package command

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/reply"
)

func TestClosedConnectionCancelsItsLogin(t *testing.T) {
	c := start(t).NewWorker(0).NewHandler(nil, nil, new(reply.Queue)).(*clientConn)
	ctx, cancel := context.WithCancel(t.Context())
	c.auth.pending = &pendingLogin{cancel: cancel}
	c.Closed("")
	require.Error(t, ctx.Err())
}
