package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/reserved"
)

// doctor returns the output of that command in one line.
func (w *fencedWorld) doctor() string {
	_, out, _ := leasectl(w.t, append([]string{"doctor", "--server", w.Admin, "--timeout", "1m"}, w.flags...)...)
	return strings.Join(strings.Fields(out), " ")
}

func TestRetiringALaterClusterFlushesThisOne(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		require.NoError(t, w.fence.Install(t.Context(), "stray", 4))
		require.Equal(t, "STORED", w.send("set price 0 0 3\r\n120"))
		require.Contains(t, w.doctor(), "fence install --retire stray")

		code, _, _ := w.run("install", "--retire", "mistyped")
		require.NotZero(t, code)
		require.Equal(t, "HD", w.send("mg price"))

		code, out, errs := w.run("install", "--retire", "stray")
		require.Zero(t, code, errs)
		require.Contains(t, out, "all values of cluster c1")
		require.Equal(t, "EN", w.send("mg price"))
		require.NotContains(t, w.doctor(), "stray")
	})
}

func TestDoctorFindsAnotherDatabase(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		c, err := client.New(client.Options{Addr: w.Listen, Fencer: w.fence, RequestTimeout: time.Minute})
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Peek(t.Context(), "k")
		require.NoError(t, err)
		require.NotContains(t, w.doctor(), "another database")

		key := reserved.DatabaseKey
		if w.flags[0] == "--postgres" {
			key = reserved.InstanceKey
		}
		require.Equal(t, "STORED", w.send("replace "+key+" 0 0 1\r\n7"))
		require.Contains(t, w.doctor(), "The cluster caches another database")
	})
}
