package connector

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/clienttest"
)

func TestAnAnswerLastsForItsReadingAndDoesNotKeepIt(t *testing.T) {
	k := New(clienttest.New(t), OwnPools{}, Options{})
	defer k.Close()
	c := &Conn{connector: k}
	s := k.statements.get(`SELECT "it's"()`) // the catalog is not asked about such a name
	answer := func() *builtIn {
		require.False(t, c.callsOnlyBuiltIns(t.Context(), s))
		return s.builtIn.Load()
	}
	beginReading := func() weak.Pointer[reading] {
		r := &reading{done: make(chan struct{})}
		k.functions.last.Store(r)
		return weak.Make(r)
	}

	outdated := beginReading()
	first := answer()
	require.Same(t, first, answer())

	beginReading()
	runtime.GC()
	require.Nil(t, outdated.Value())
	require.NotSame(t, first, answer())
}
