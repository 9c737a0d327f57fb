package recent

import (
	"strconv"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

func TestKeepsWhatIsUsedWithinItsMemory(t *testing.T) {
	m := New(100_000, func(int) int { return 1000 })
	m.Put("used", 1)
	m.Put("unused", 2)
	for i := range 1000 {
		m.Put(strconv.Itoa(i), i)
		v, _ := m.Get("used")
		require.Equal(t, 1, v)
		require.LessOrEqual(t, len(m.newer)+len(m.older), 100)
	}
	_, ok := m.Get("unused")
	require.False(t, ok)
	for _, key := range []string{"used", "960"} { // one of each generation
		m.Delete(key)
		_, ok = m.Get(key)
		require.False(t, ok)
	}
}

func TestGetDoesNotKeepItsKey(t *testing.T) {
	m := New(3000, func(int) int { return 1000 })
	m.Put("old", 1)
	m.Put("new", 2)
	buffer := []byte("old")
	m.Get(unsafe.String(&buffer[0], len(buffer)))
	copy(buffer, "###")
	require.Equal(t, map[string]int{"old": 1}, m.newer)
}
