package system

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// The directory is that of version 0.1.0 with --shards 4 --cluster-id released, killed after its reply to "lw k F".
func TestDirectoryOfTheFirstRelease(t *testing.T) {
	process.NeedsInstalled(t, "tar and gzip")
	t.Parallel()
	const openIntent = uint64(1636656043293409281)
	o := process.Options{DataDir: process.DataDir(t), Flags: []string{"--shards", "4", "--cluster-id", "released"}}
	require.NoError(t, exec.Command("tar", "-C", o.DataDir, "-xzf", "testdata/released-data.tar.gz").Run())
	p := process.Start(t, o)
	login := loginAs("ann", addUser(t, p, "ann", "--allow", "administer")) // this changes the format
	require.NoError(t, p.Stop())

	p = process.Start(t, o)
	require.Equal(t, needsLogin, replies(t, p.Listen, "get key\r\n"))
	got := send(t, dial(t, p.Listen), login+"lg k\r\nld k\r\n", 3)
	require.Regexp(t, "^QU.* X", got[1], "the writer may still commit")
	var token uint64
	_, err := fmt.Sscanf(got[2], "HD L%d", &token)
	require.NoError(t, err)
	require.Greater(t, token, openIntent)
}
