package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// With the race detector, this crashes in a bubble of synctest.Test.
func TestTimersThatAreDueAtOnce(t *testing.T) {
	procs := runtime.GOMAXPROCS(0)
	Test(t, func(t *testing.T) {
		began := time.Now()
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 5000 {
					<-time.After(0)
				}
				time.Sleep(time.Hour)
			})
		}
		all.Wait()
		require.Equal(t, time.Hour, time.Since(began))
	})
	require.Equal(t, procs, runtime.GOMAXPROCS(0))
}
