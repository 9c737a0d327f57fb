package main

import (
	"os/exec"
	"testing"
	"time"
)

// TestRun reads with every client for a moment. That fails if a value is missing.
func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("the quick tier leaves this test out, because it needs memcached and Redis")
	}
	for _, program := range []string{"memcached", "redis-server"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	if err := run(t.Context(), "", "", 1, 10*time.Millisecond); err != nil {
		t.Fatal(err)
	}
}

func TestMedian(t *testing.T) {
	costs := []cost{{wall: 9}, {wall: 1}, {wall: 5}}
	if m := median(costs, func(_ int, c cost) float64 { return c.wall }); m != 5 {
		t.Errorf("the median of 9, 1 and 5 is not %v", m)
	}
}
