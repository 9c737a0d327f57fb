package main

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

var only = flag.String("only", "", "the workloads and faults of TestShortRun")

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// `make mutants` runs this test for mutants of the client, which is compiled into it.
func TestShortRun(t *testing.T) {
	if *only == "" {
		t.Skip("it needs the flag -only")
	}
	o := options{length: 20 * time.Second, seed: 1, only: *only, server: process.Binary(t, "leasecached")}
	require.True(t, torture(t.Context(), o))
}
