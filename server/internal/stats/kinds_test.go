package stats

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestKindsOfTheLastMinute(t *testing.T) {
	var k Kinds
	for _, at := range []time.Duration{0, 20 * time.Second, 21 * time.Second, 65 * time.Second} {
		require.True(t, k.Add(int64(at), []byte("a:"), []byte("hits=2&loads=1&load_us=9&miss.changed=1&changed.public.t=1&statement=x%1By&later=z")))
	}
	for _, bad := range []string{"hits=-1", "miss.a=x", "%", "loads=99999999999999", strings.Repeat("a", maxUsage+1)} {
		require.False(t, k.Add(int64(65*time.Second), []byte("a:"), []byte(bad)))
	}
	require.Equal(t, []api.Kind{{
		Prefix: "a:", Statement: "x y", ForMS: 40_000, Reads: 9, Hits: 6, Loads: 3, LoadUS: 27,
		Misses: map[string]int64{"changed": 3}, Changed: map[string]int64{"public.t": 3},
	}}, k.LastMinute(int64(66*time.Second)))
	require.Empty(t, k.LastMinute(int64(2*time.Minute)))
}

func TestKindsAreBounded(t *testing.T) {
	var k Kinds
	for i := range 3000 {
		k.Add(0, fmt.Append(nil, i), []byte("statement="+strings.Repeat("<", 1000)))
	}
	require.Less(t, len(k.steps[0].byPrefix), 2000)
	list, err := json.Marshal(k.LastMinute(0))
	require.NoError(t, err)
	require.Less(t, len(list), 6*maxKindList)
}
