package api

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestName(t *testing.T) {
	for _, key := range []string{"product:1", "größe", "a b", "\x00\xff", "tab\t", "\u200b", `quote"d`} {
		n := NameOf([]byte(key))
		b, err := json.Marshal(n)
		require.NoError(t, err)
		var back Name
		require.NoError(t, json.Unmarshal(b, &back))
		got, err := back.Bytes()
		require.NoError(t, err)
		require.Equal(t, key, string(got))
	}
	require.Equal(t, "product:1", NameOf([]byte("product:1")).String())
	require.Equal(t, `"\x00\xff"`, NameOf([]byte("\x00\xff")).String())
}

func TestBadName(t *testing.T) {
	for _, n := range []Name{{}, {Key: "a", Key64: "YQ=="}, {Key64: "!"}} {
		_, err := n.Bytes()
		require.ErrorIs(t, err, ErrName)
	}
}

func TestNameInAnObject(t *testing.T) {
	b, err := json.Marshal(InvalidatedKey{Name: NameOf([]byte("\x01")), Token: 1<<62 + 1})
	require.NoError(t, err)
	require.JSONEq(t, `{"key64":"AQ==","token":"4611686018427387905"}`, string(b))
}

func TestTokenJSON(t *testing.T) {
	var got []Token
	require.NoError(t, json.Unmarshal([]byte(`["4611686018427387905", 7]`), &got))
	require.Equal(t, []Token{1<<62 + 1, 7}, got)
	require.Equal(t, uint64(1<<22), Token(1<<62).Epoch())
	for _, bad := range []string{`"x"`, `-1`, `1.5`, `"99999999999999999999"`, `{}`} {
		require.Error(t, json.Unmarshal([]byte(bad), new(Token)), bad)
	}
}

func TestInvalidateRequestNames(t *testing.T) {
	r := InvalidateRequest{Keys: []string{"a"}, Keys64: []string{"AQ=="}}
	require.Equal(t, []Name{{Key: "a"}, {Key64: "AQ=="}}, r.Names())
}

// Programs of users read this JSON, so a release must not change or remove a path or a field. New ones are added to the file.
func TestReleasedAPI(t *testing.T) {
	got := strings.Join([]string{
		PathStatus, PathShards, PathLeases, PathIntents, PathDoubts, PathInspect, PathGet, PathInvalidate,
		PathNodes, PathOwners, PathMove, PathDrain, PathSet, PathForget, PathFlush, PathFence, PathDisk, PathSigns,
	}, "\n") + "\n"
	for _, v := range []any{
		Status{}, Memory{}, Connections{}, Reads{}, LeaseStats{}, IntentStats{}, DoubtStats{}, ShardCounts{},
		Shards{}, Shard{}, Leases{}, Lease{}, Intents{}, Intent{}, Doubts{}, ShardInDoubt{}, Doubt{},
		Name{}, Inspect{}, Value{}, Get{}, InvalidateRequest{}, Invalidated{}, InvalidatedKey{},
		Nodes{}, Node{}, Owners{}, Owner{}, MoveRequest{}, DrainRequest{}, SetRequest{}, ForgetRequest{}, Done{},
		FlushRequest{}, Flushed{}, FenceRequest{}, Error{}, Disk{}, DiskRequest{}, Moves{}, Sent{}, Signs{}, SignRequest{}, SignNamed{},
	} {
		got += fmt.Sprintf("\n%T\n", v)
		for _, f := range reflect.VisibleFields(reflect.TypeOf(v)) {
			if !f.Anonymous {
				got += fmt.Sprintf("  %s %s\n", f.Tag.Get("json"), f.Type)
			}
		}
	}
	released, err := os.ReadFile("testdata/fields.txt")
	require.NoError(t, err)
	want := strings.Split(string(released), "\n")
	for i, line := range strings.Split(got, "\n") {
		if i >= len(want) || line != want[i] {
			t.Fatalf("server/admin/api/testdata/fields.txt:%d: the API has %q here; add a new path or field to that file, "+
				"but restore a released one in the code", i+1, line)
		}
	}
	require.Len(t, released, len(got), "server/admin/api/testdata/fields.txt ends with fields that the API has lost: restore them in the code")
}
