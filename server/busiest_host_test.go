package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestBusiestHostCountsIdleConnections(t *testing.T) {
	s := start(t, nil)
	require.Zero(t, s.BusiestHost())
	use := func(c *testClient) *testClient {
		c.send("mn\n")
		c.expect("MN")
		return c
	}
	use(dial(t, s))
	use(dial(t, s))
	active := use(dial(t, s))
	s.clock.Advance(time.Minute)
	use(active)
	require.Equal(t, api.ClientHost{Address: "127.0.0.1", Open: 3, Idle: 2}, s.BusiestHost())
}
