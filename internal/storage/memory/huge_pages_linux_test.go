package memory

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTheStoreRefusesHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this kernel has no transparent huge pages")
	}
	c := newCache(t, Options{Bytes: 32 * mib})
	smaps, err := os.ReadFile("/proc/self/smaps")
	require.NoError(t, err)
	inside := uintptr(unsafe.Pointer(&c.mem[0]))
	found := false
	for line := range strings.Lines(string(smaps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x ", &from, &to); err == nil {
			found = from <= inside && inside < to
		}
		if found && strings.HasPrefix(line, "VmFlags:") {
			require.Contains(t, strings.Fields(line), "nh")
			return
		}
	}
	t.Fatal("smaps does not list the store")
}

// BenchmarkHugePages shows what refusing them costs a random get from 4 GiB. Transparent huge pages must not be set to "never".
func BenchmarkHugePages(b *testing.B) {
	if testing.Short() {
		b.Skip("it takes 4 GiB of memory")
	}
	const items, size = 12_000_000, 300
	for _, pages := range []struct {
		name   string
		advice int
	}{{"refused", unix.MADV_NOHUGEPAGE}, {"used", unix.MADV_HUGEPAGE}} {
		b.Run(pages.name, func(b *testing.B) {
			c := newCache(b, Options{Bytes: 5 << 30})
			require.NoError(b, unix.Madvise(c.mem, pages.advice))
			putBenchItems(c, items, size)
			var key [benchKeyLen]byte
			copied := make([]byte, size)
			for i := uint64(0); b.Loop(); i++ {
				h := benchKey(&key, i*0x2545f4914f6cdd1d>>20%items)
				it, ok := c.Partition(int(h)&(c.Partitions()-1)).Get(h, key[:], 1)
				if !ok {
					b.Fatal("a miss")
				}
				copy(copied, it.Value)
			}
		})
	}
}
