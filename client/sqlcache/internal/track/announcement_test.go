package track

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/deps"
)

// Q19: 1 A follower that knows only some markers announces the tables. 2 A value depends on another marker. 3 Nobody invalidates it.
func TestSchedule_Q19_AnAnnouncementWithoutASchemaIsAbsent(t *testing.T) {
	c, err := client.New(client.Options{Addr: "127.0.0.1:1"}) // it sends nothing
	require.NoError(t, err)
	defer c.Close()
	db := New(c, nil)

	_, err = db.adopt(&deps.Part{Data: []byte(`{"nonce":"N","catalog":"1","bound_ms":5000}`)})
	require.ErrorContains(t, err, "no follower has announced")

	a, err := db.adopt(&deps.Part{Data: []byte(`{"nonce":"N","catalog":"1","bound_ms":5000,"schema":"2","meaning":"3"}`)})
	require.NoError(t, err, "this is an announcement of 0.15.0")
	require.Equal(t, "2", a.Schema)
}
