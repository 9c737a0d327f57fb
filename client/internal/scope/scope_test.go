package scope

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatANestedLoaderInherits(t *testing.T) {
	unshared := make(map[string]bool)
	loader := func(key string) *Loader {
		return &Loader{Client: t, Keys: []string{key}, Unshare: func() { unshared[key] = true }}
	}
	page, part := loader("page"), loader("part")
	inPage := EnterLoader(t.Context(), page)
	transaction := Enter(inPage)
	inPart := Of(EnterLoader(transaction, part))
	require.Same(t, page, Of(transaction).Loader())
	require.Nil(t, Of(Enter(t.Context())).Loader())

	require.True(t, inPart.Loads(t, "page"))
	require.False(t, inPart.Loads("another client", "page"))
	require.False(t, Of(inPage).Loads(t, "part"))

	require.False(t, inPart.HoldsConnection())
	Of(transaction).Holds.Store(new(any))
	require.True(t, inPart.HoldsConnection())

	inPart.Unshare()
	require.Equal(t, map[string]bool{"page": true, "part": true}, unshared)
	inPart.Uncache()
	require.Equal(t, []bool{false, true}, []bool{page.Uncached(), part.Uncached()})

	end, ended := make(chan struct{}), false
	Of(transaction).CleanUp(func() { <-end; ended = true })
	inPart.AwaitCleanup()
	Of(WithoutWaiting(inPage)).AwaitCleanup()
	close(end)
	Of(inPage).AwaitCleanup()
	require.True(t, ended)
}
