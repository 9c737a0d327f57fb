package system

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestMemcachedTool runs memcached-tool, if it is installed, against leasecached.
func TestMemcachedTool(t *testing.T) {
	process.NeedsInstalled(t, "perl")
	t.Parallel()
	if memcachedTool(t) == "" {
		t.Log("no memcached-tool: only the scripts of stats test what it reads")
		return
	}
	p := process.Start(t, process.Options{})
	var sets strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&sets, "set key%03d 0 0 170 noreply\r\n%0170d\r\n", i, i)
	}
	require.Equal(t, []string{"MN"}, send(t, dial(t, p.Listen), sets.String()+"mn\r\n", 1))

	//   #  Item_Size  Max_age   Pages   Count   Full?  Evicted Evict_Time OOM
	require.Regexp(t, `\n +1 +192B +[0-9]+s +[0-9]+ +1000 +no +0 +0 +0\n`, tool(t, p, "display"))
	require.Regexp(t, `\n +curr_items +1000\s`, tool(t, p, "stats"))
	require.Regexp(t, `\n +maxbytes +67108864\s`, tool(t, p, "settings"))
	require.Regexp(t, `\n +192 +1000\s`, tool(t, p, "sizes"))
}
