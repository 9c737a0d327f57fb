package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAViolationIsPrintedWithTheFaultsAroundIt(t *testing.T) {
	var r run
	row, _ := twoRows(intentLevel)
	r.timeline.faults.add(event{time.Now().Add(-time.Hour), "long ago"}, keptFaults)
	r.timeline.fault("n1 is paused")
	r.timeline.move(row.shard, "its shard moves")
	r.timeline.move(row.shard+1, "another shard moves")
	row.sawCommitted(2, "Update")
	row.record("the update returns")
	r.check(beginRead(row), row.value(1), "Get")
	r.timeline.fault("n1 continues")

	var out strings.Builder
	r.violations.print(&out, &r.timeline, time.Now())
	require.Contains(t, out.String(), "Get returned version 1, and the floor was 2")
	for _, line := range []string{"n1 is paused", "THE FLOOR RISES to 2, by Update", "the update returns", "n1 continues"} {
		require.Contains(t, out.String(), line)
	}
	require.NotContains(t, out.String(), "long ago")
	require.NotContains(t, out.String(), "another shard")
}

func TestMemoryDoesNotGrowWithTheRun(t *testing.T) {
	var r run
	row, _ := twoRows(intentLevel)
	const versions = 2 * keptFaults
	for version := range int64(versions) {
		r.timeline.fault("fault %d", version)
		row.record("write %d", version)
		row.sawCommitted(version+2, "Update")
		for range 3 {
			r.check(beginRead(row), row.value(version+1), "Get")
		}
	}
	reads, values := r.violations.count()
	require.EqualValues(t, 3*versions, reads)
	require.Equal(t, map[string]int64{"item rows, floor by Update": versions}, values)
	require.Len(t, r.violations.unprinted, printedOfKind)
	require.Len(t, r.timeline.faults.all(), keptFaults)
	history := row.history.all()
	require.Len(t, history, historyLength)
	require.Equal(t, "write 1023", history[historyLength-1].text)
}

func TestARunThatShowsTooLittleFails(t *testing.T) {
	workloads, faults := []workload{{shows: []string{"writes: "}}}, []fault{{name: "kill"}, {name: "pause"}}
	short, full := required(options{length: fullRun / 2}, workloads, faults), required(options{length: fullRun}, workloads, faults)
	require.Equal(t, []string{memoryHits, diskHits, faultsOf}, counts{diskHits: 0}.missing(short))

	c := counts{memoryHits: 1, diskHits: 1, faultsOf + "kill": 1}
	require.Empty(t, c.missing(short))
	require.Equal(t, []string{"writes: ", faultsOf + "pause"}, c.missing(full))
}

func TestHowANodeMayEnd(t *testing.T) {
	const serving, crash = "msg=serving\n", "msg=serving\npanic: runtime error\n"
	for _, c := range []struct {
		code           int
		log            string
		asked, running bool
		want           string // empty: no error
	}{
		{0, serving, true, true, ""},
		{1, serving, true, true, ""},
		{killedCode, serving, true, true, ""},
		{killedCode, serving, false, false, ""},
		{killedCode, serving, false, true, "without being asked"},
		{0, serving, false, true, "without being asked"},
		{1, serving, false, false, "without being asked"},
		{2, serving, true, true, "exit code 2"},
		{2, crash, true, true, "panicked"},
		{killedCode, "fatal error: concurrent map writes\n", true, true, "panicked"},
		{0, "msg=\"http: panic serving 127.0.0.1:1\"\n", true, true, "panicked"},
	} {
		err := judgeExit(c.code, c.log, c.asked, c.running)
		if c.want == "" {
			require.NoError(t, err, "%+v", c)
		} else {
			require.ErrorContains(t, err, c.want, "%+v", c)
		}
	}
}
