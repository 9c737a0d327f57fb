package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/local"
)

// K9: 1 C's machine sleeps, and W is answered. 2 C wakes. 3 One of its clocks says that the copy lasts.
func TestSchedule_K9_EitherClockEndsACopy(t *testing.T) {
	all := copies[int, int]{shared: new(local.Near)}
	for _, mono := range []time.Duration{-time.Hour, time.Hour} {
		for _, wall := range []time.Duration{-time.Hour, time.Hour} {
			all.byHash.Store(copyName[int]{}.hash(), &nearCopy[int, int]{end: time.Now().Add(mono), wallEnd: time.Now().Add(wall).UnixNano()})
			_, lasts := all.find(copyName[int]{})
			require.Equal(t, mono > 0 && wall > 0, lasts)
		}
	}
}
