package main

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// forgetful acknowledges writes, and keeps none.
type forgetful struct{ shop }

func (forgetful) read(_ context.Context, _ table, id int) (row, error) {
	return row{ID: id, Version: 1}, nil
}
func (forgetful) write(context.Context, table, int, int32) error   { return nil }
func (forgetful) resume(context.Context, int) error                { return nil }
func (forgetful) addToCart(context.Context, int, int) (int, error) { return 1, nil }

func TestTheLedgerFindsOldReadsAndLostCarts(t *testing.T) {
	size, path := scale{Products: 1000, Users: 1}, filepath.Join(t.TempDir(), "ledger")
	var instances [2]traffic
	for i := range instances {
		book, err := openLedger(path, size, 0)
		require.NoError(t, err)
		in := &instances[i]
		in.scale, in.shop, in.ledger = size, forgetful{}, book
		require.NoError(t, in.addToCart(t.Context()))
		require.NoError(t, in.write(t.Context(), roles, 1))
		require.EqualValues(t, i, in.old.Load())
		require.EqualValues(t, i, in.carts.Load())
	}
}

func TestAFailedRequestIsASlowOne(t *testing.T) {
	var sum tally
	for range 99 {
		sum.note(time.Millisecond, nil)
	}
	sum.note(0, errShed)
	require.InEpsilon(t, time.Millisecond, sum.p99(), 0.03)
	sum.note(0, errShed)
	require.Equal(t, requestTimeout, sum.p99())
}

// 5,000 requests are under way at a time, and each ends before its deadline.
func TestOnlyAShiftThatShedsFailsARequestBeforeItsDeadline(t *testing.T) {
	slowShift := func(sheds bool) (result tally) {
		synctest.Test(t, func(*testing.T) {
			var in traffic
			s := shift{From: time.Now(), To: time.Now().Add(time.Second), Sheds: sheds}
			in.arrive(s, 5000, func(ctx context.Context) error {
				time.Sleep(requestTimeout / 2)
				return ctx.Err()
			})
			in.requests.Wait()
			result = in.tally
		})
		return result
	}
	patient := slowShift(false)
	require.Greater(t, patient.Requests, int64(2*maxUnderWay))
	require.Zero(t, patient.Failed)

	shedding := slowShift(true)
	require.Equal(t, shedding.Requests-maxUnderWay, shedding.Shed)
	require.Equal(t, shedding.Shed, shedding.Failed)
}
