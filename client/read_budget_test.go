package client_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

const readBudget = 150 * time.Millisecond

// lockedRow is a key whose loads last until the end of the test. It is read with a budget, as by the connector.
type lockedRow struct {
	t        *testing.T
	node     *clienttest.Cache
	c        *client.Client
	loads    atomic.Int32
	unlocked chan struct{}
	readers  sync.WaitGroup
}

func withLockedRow(t *testing.T, test func(*testing.T, *lockedRow)) {
	bubble.Test(t, func(t *testing.T) {
		row := &lockedRow{t: t, node: clienttest.Start(t), unlocked: make(chan struct{})}
		row.c = row.node.Client(client.Options{MaxWait: time.Minute})
		defer row.readers.Wait()
		defer close(row.unlocked)
		test(t, row)
	})
}

// rowReader is a hook.Caller and a deps.Query. Its load returns its result, which is only for itself unless it is "shared".
type rowReader struct {
	row    *lockedRow
	result string
}

func (rowReader) FirstMarkers() []string { return nil }

func (rowReader) Decode(context.Context, int, base.Value) error { return nil }

func (r rowReader) Loader(bool) base.Loader {
	return func(ctx context.Context, _ []string) ([]base.Result, error) {
		r.row.loads.Add(1)
		if r.result != "shared" {
			scope.Of(ctx).Unshare()
		}
		<-r.row.unlocked
		return []base.Result{{Value: base.Value{Data: []byte(r.result)}}}, nil
	}
}

// read starts a reader that must get its own result, and lets more than its budget pass.
func (row *lockedRow) read(c *client.Client, result string) {
	kind, payoff := hook.Of(c).NewKind("row", "", 100)
	reader := rowReader{row, result}
	read := &hook.Read{
		Source: &deps.Source{Kind: kind}, Payoff: payoff, Caller: reader, Query: reader,
		Keys: []string{"row"}, Results: make([]base.Result, 1), InCaller: true, Budget: readBudget,
	}
	row.readers.Go(func() {
		hook.Of(c).Read(row.t.Context(), read)
		assert.NoError(row.t, read.Results[0].Err)
		assert.Equal(row.t, result, string(read.Results[0].Value.Data))
	})
	time.Sleep(readBudget + 10*time.Millisecond)
}

// readLate starts a reader whose reply comes too late. It can read no markers then, so its load is only for itself.
func (row *lockedRow) readLate() {
	row.node.SetFaults(clienttest.Faults{Delay: time.Minute})
	row.read(row.c, "late")
	row.node.SetFaults(clienttest.Faults{})
}

// leaseElsewhere lets another client hold the lease.
func (row *lockedRow) leaseElsewhere() (holder *client.Client) {
	holder = row.node.Client(client.Options{})
	res, err := holder.GetWithLease(row.t.Context(), "row", client.LeaseOptions{Length: 10 * time.Second})
	require.NoError(row.t, err)
	require.Equal(row.t, client.Leased, res.Status)
	return holder
}

func TestASlowDatabaseCausesNoStampede(t *testing.T) {
	withLockedRow(t, func(t *testing.T, row *lockedRow) {
		other := row.node.Client(client.Options{MaxWait: time.Minute})
		for range 4 {
			row.read(row.c, "shared")
			row.read(other, "shared")
		}
		require.EqualValues(t, 1, row.loads.Load())
	})
}

// Q38: 1 Readers wait for the holder of a lease. 2 One reply is late, and its reader loads for itself. 3 The others do the same.
func TestSchedule_Q38_OneLateReplyCausesNoStampede(t *testing.T) {
	withLockedRow(t, func(t *testing.T, row *lockedRow) {
		for range 3 {
			row.read(row.c, "shared")
		}
		row.readLate()
		for range 3 {
			row.read(row.c, "shared")
		}
		require.EqualValues(t, 2, row.loads.Load())
	})
}

func TestLateReadersDoNotHoldUpTheNextLease(t *testing.T) {
	withLockedRow(t, func(t *testing.T, row *lockedRow) {
		holder := row.leaseElsewhere()
		row.readLate()
		row.readLate()
		row.read(row.c, "shared")
		row.read(row.c, "shared")
		require.NoError(t, holder.Invalidate(t.Context(), "row"))
		time.Sleep(readBudget)
		require.EqualValues(t, 3, row.loads.Load())
	})
}

func TestAHungNodeEndsTheWaitForAFill(t *testing.T) {
	withLockedRow(t, func(t *testing.T, row *lockedRow) {
		row.leaseElsewhere()
		row.readLate()
		row.read(row.c, "Ann's")
		row.read(row.c, "Bob's")
		row.node.SetFaults(clienttest.Faults{Delay: time.Minute})
		time.Sleep(2 * readBudget)
		require.EqualValues(t, 3, row.loads.Load())
	})
}

func TestNobodyWaitsForAHolderThatWillNotFill(t *testing.T) {
	withLockedRow(t, func(t *testing.T, row *lockedRow) {
		for _, result := range []string{"Ann's", "Bob's", "Cy's"} {
			row.read(row.c, result)
		}
		require.EqualValues(t, 3, row.loads.Load())
	})
}
