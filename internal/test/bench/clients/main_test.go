package main

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/leasecache/leasecache/internal/test/database"
)

// TestRun runs each row for a moment. That fails if its calls are not the hits, fills or invalidations that it names.
func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("the quick tier leaves this test out, because it needs memcached and Valkey")
	}
	for _, program := range []string{"memcached", "valkey-server", "taskset"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	if _, _, err := twoCores(); err != nil {
		t.Skip(err)
	}
	if err := database.Postgres.Installed(); err != nil {
		t.Skip(err)
	}
	var table strings.Builder
	if err := run(t.Context(), &table, options{turns: 1, round: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(table.String(), "\n"); lines != 2+len(rows) {
		t.Errorf("the table has %d lines:\n%s", lines, &table)
	}
}

func TestMedian(t *testing.T) {
	if m := median([]cost{{9, 2}, {1, 4}, {5, 8}}); m != (cost{5, 4}) {
		t.Errorf("the medians are not %v", m)
	}
}
