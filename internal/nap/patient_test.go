package nap

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The goroutine that would take the reply waits behind others for far longer than the limit.
func TestOutwaitLeavesOutTheDelaysOfThisProcess(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	done := make(chan struct{})
	var busy sync.WaitGroup
	for range 20 {
		busy.Go(func() {
			for began := time.Now(); time.Since(began) < 2*time.Millisecond; {
			}
		})
	}
	go func() {
		busy.Wait()
		close(done)
	}()
	require.False(t, Outwait(done, time.Millisecond))
}

func TestOutwaitKeepsItsLimitInAnIdleProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		require.True(t, Outwait(nil, time.Second))
		require.Equal(t, time.Second, time.Since(began))
	})
}
