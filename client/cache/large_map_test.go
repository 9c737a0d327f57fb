//go:build !race

// The race detector makes this computation ten times slower, and has nothing to find in it.

package cache_test

import (
	"testing"
	"time"

	"github.com/leasecache/leasecache/client/cache"
)

// A large map with times as keys is cached promptly. Comparing it with its decoded copy by a linear
// search for each key would take minutes.
func TestLargeMapByTime(t *testing.T) {
	series, now := make(map[time.Time]int), time.Now()
	for i := range 40_000 {
		series[now.Add(time.Duration(i)*time.Hour)] = i
	}
	hit(t, series, cache.Compress(1))
}
