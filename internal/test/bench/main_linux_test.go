package main

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bench/experiment"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestOptions(t *testing.T) {
	var log bytes.Buffer
	o, err := parse([]string{"-mode", "quick", "-run", "headline,memory"}, &log)
	require.NoError(t, err)
	require.Equal(t, "bin/bench", o.out, "a quick run does not change the page in docs")
	o, err = parse(nil, &log)
	require.NoError(t, err)
	require.Equal(t, "docs/reference", o.out)
	require.EqualValues(t, experiment.Full(), o.scale)
	for _, args := range [][]string{{"-mode", "slow"}, {"-run", "headlines"}, {"-nothing"}} {
		_, err := parse(args, &log)
		require.Error(t, err, args)
	}
	log.Reset()
	_, err = parse([]string{"-help"}, &log)
	require.ErrorIs(t, err, flag.ErrHelp)
	require.Contains(t, log.String(), "make bench BENCH=quick")
}

func TestServersToCompare(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "server")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\necho v1.2.3\n"), 0o755))
	t.Setenv("PATH", dir)
	t.Setenv("MEMCACHED", program+","+program)
	t.Setenv("REDIS", "")
	o := &options{base: program + " --threads 2", log: &bytes.Buffer{}}
	kinds, missing, err := o.kinds(program)
	require.NoError(t, err)
	require.Equal(t, []string{"redis"}, missing)
	var names []string
	for _, k := range kinds {
		names = append(names, k.Name)
	}
	require.Equal(t, []string{"leasecached", "leasecached (base) --threads 2", "memcached 1.2.3", "memcached 1.2.3"}, names)
	t.Setenv("REDIS", "/does/not/exist")
	_, _, err = o.kinds(program)
	require.ErrorIs(t, err, os.ErrNotExist)
}

// An experiment is measured and has its section, or neither.
func TestExperimentsAndSectionsAreTheSame(t *testing.T) {
	var names []string
	for _, e := range experiment.All {
		names = append(names, e.Name)
	}
	require.Equal(t, report.Order(), names)
}

// Without PostgreSQL, the page keeps what was measured with one.
func TestMissingDatabase(t *testing.T) {
	process.NeedsInstalled(t, "a database server")
	t.Setenv(database.PostgresBin, t.TempDir())
	var log bytes.Buffer
	dir := t.TempDir()
	o, err := parse([]string{"-mode", "quick", "-run", report.Updates, "-out", dir}, &log)
	require.NoError(t, err)
	before := filepath.Join(dir, report.Dir, report.Updates+".json")
	require.NoError(t, os.MkdirAll(filepath.Dir(before), 0o755))
	require.NoError(t, os.WriteFile(before, []byte("measured"), 0o644))
	require.NoError(t, o.measure(t.Context(), &experiment.Bench{Kinds: []*target.Kind{{}}, Log: o.logf}, nil))
	require.Contains(t, log.String(), "skipping updates, and keeping its section: PostgreSQL is not installed")
	text, err := os.ReadFile(before)
	require.NoError(t, err)
	require.Equal(t, "measured", string(text))
}
