package difftest

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

var record = flag.Bool("difftest.record", false, "record the replies of the memcached that MEMCACHED names; it must be 1.6.47")

const recordings = "testdata/memcached-1.6.47.gob.gz"

// recordedRounds is a number of rounds that takes a second or two.
const recordedRounds = 250

// TestRecorded compares leasecached with recorded replies of memcached 1.6.47, the version of the contract, which may
// not be installed.
func TestRecorded(t *testing.T) {
	process.NeedsTime(t)
	if *record {
		recordAgain(t)
	}
	t.Parallel()
	file, err := os.Open(recordings)
	require.NoError(t, err)
	defer file.Close()
	z, err := gzip.NewReader(file)
	require.NoError(t, err)
	var recs []*Recording
	require.NoError(t, gob.NewDecoder(z).Decode(&recs))
	p := NewPair("", startLeasecached(t), Deliberate)
	defer p.Close()
	reports := 0
	for i, rec := range recs {
		for i := range rec.Steps {
			rec.Steps[i].Hungry = rec.Steps[i].Hungry || movedLength(&rec.Steps[i])
		}
		p.recorded = rec
		report, err := p.report(rec.Steps)
		require.NoError(t, err)
		if report != nil {
			t.Errorf("recorded round %d: %v", i, report)
			if reports++; reports >= *many {
				break
			}
		}
	}
	t.Logf("%d steps of %d recorded rounds, %d differences that changed values", p.Count.Steps, len(recs), p.Count.Parted)
}

func recordAgain(t *testing.T) {
	t.Helper()
	m := startMemcached(t, findMemcached(t))
	require.Equal(t, contract, m.patch, "record the version of the contract")
	p := NewPair(m.addr, "", nil)
	defer p.Close()
	var recs []*Recording
	for round := range recordedRounds {
		r := p.begin()
		rec := &Recording{Prefix: r.prefix}
		for _, s := range Thin(Generate(45, round), Deliberate, 45, round) {
			rec.Steps = append(rec.Steps, singly(&s)...)
		}
		for i := range rec.Steps {
			_, err := r.step(&rec.Steps[i])
			require.NoError(t, err)
			rec.Replies = append(rec.Replies, r.log[i].ref)
		}
		r.remove(nil)
		recs = append(recs, rec)
	}
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	require.NoError(t, err)
	require.NoError(t, gob.NewEncoder(z).Encode(recs))
	require.NoError(t, z.Close())
	require.NoError(t, os.WriteFile(recordings, b.Bytes(), 0o644))
}
