package owner_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

type tokenReader struct {
	lease.Reader
	token lease.Token
}

func (r *tokenReader) Answer(a *lease.Answer) { r.token = a.Token }

// grant returns a lease on a key that has no value, or one that expires within the hour.
func grant(n *ownerlab.Node, key string) lease.Token {
	var r tokenReader
	n.Do(key, func(now int64, hash uint64, key []byte) error {
		return n.Lease(now, hash, key, lease.Read{RefreshBelow: int64(time.Hour), CanFence: true}, &r)
	})
	return r.token
}

func fill(t *testing.T, n *ownerlab.Node, key string, token lease.Token) lease.Reason {
	reason, err := n.Fill(n.Now(), shard.Hash([]byte(key)), []byte(key), token, lease.Item{Value: []byte("filled")}, false)
	require.NoError(t, err)
	return reason
}

func repeatDelete(n *ownerlab.Node, sent time.Time, key string) {
	n.Do(key, func(now int64, hash uint64, key []byte) error {
		return n.RepeatDelete(now, now-int64(time.Since(sent)), hash, key)
	})
}

// 1 A delete fails. 2 A plain store is acknowledged. 3 The value goes to disk, or to another process. 4 The delete is repeated.
func TestSchedule_R22_ANewerPlainValueStays(t *testing.T) {
	for _, place := range []string{"memory", "disk", "another node", "the next process"} {
		withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
			n.Set("older", "v0")
			time.Sleep(5 * time.Second)
			sent := time.Now()
			n.Set("newer", "v1")
			n.Do("older", func(now int64, hash uint64, key []byte) error {
				_, err := n.Touch(now, hash, key, now+int64(time.Hour))
				return err
			})
			switch place {
			case "disk":
				n.Evict()
			case "another node":
				time.Sleep(400 * time.Millisecond)
				m := beginMove(t, n, ownerlab.Start(t, ownerlab.Options{}))
				time.Sleep(time.Second)
				m.copyAll().finish()
				n = m.to
			case "the next process":
				for range 3 {
					const pause = 100 * time.Millisecond
					saved := n.StopCleanly()
					time.Sleep(pause)
					n = ownerlab.Start(t, ownerlab.Options{Saved: saved, Age: pause}).Serve(n.Epoch+1, nil)
				}
			}
			repeatDelete(n, sent, "older")
			repeatDelete(n, sent, "newer")
			require.Empty(t, n.Value("older"), place)
			require.Equal(t, "v1", n.Value("newer"), place)
		})
	}
}

// 1 A value is stored just before its node stops. 2 Its delete fails. 3 The node starts, and the delete is repeated.
func TestSchedule_R22_AValueIsNoNewerThanItsStop(t *testing.T) {
	for phase := range time.Duration(10) {
		withTwo(t, func(t *testing.T, n, _ *ownerlab.Node) {
			n.Set("plain", "v0")
			stopped := time.Now()
			saved := n.StopCleanly()
			time.Sleep(600 * time.Millisecond)
			sent := time.Now()
			time.Sleep(phase * 60 * time.Millisecond)
			n = ownerlab.Start(t, ownerlab.Options{Saved: saved, Age: time.Since(stopped)}).Serve(6, nil)
			repeatDelete(n, sent, "plain")
			require.Empty(t, n.Value("plain"))
		})
	}
}

// 1 A reader gets a lease, and reads the old row. 2 The writer's delete fails. 3 The fill comes before or after its repetition.
func TestSchedule_R22_FillsAndLeasesGo(t *testing.T) {
	withTwo(t, func(t *testing.T, n, _ *ownerlab.Node) {
		token := grant(n, "row")
		sent := time.Now()
		time.Sleep(time.Second)
		require.Equal(t, lease.Stored, fill(t, n, "row", token))
		repeatDelete(n, sent, "row")
		require.Empty(t, n.Value("row"))

		n.Store("row", lease.Set, lease.Item{Value: []byte("v1"), Expires: n.Now() + int64(time.Minute)})
		token = grant(n, "row")
		repeatDelete(n, sent, "row")
		require.Equal(t, lease.Invalidated, fill(t, n, "row", token))
		require.Equal(t, "v1", n.Value("row"))
	})
}

// 1 A value is stored. 2 Its delete is sent, and perhaps executed. 3 Another client stores, or not. 4 The delete is resent.
// All of that takes less than a step of the values' clock.
func TestSchedule_R26_OnlyALaterStoreOutlivesAResentDelete(t *testing.T) {
	for _, meanwhile := range []string{"", "other", "lock", "lock, then many others"} {
		withTwo(t, func(t *testing.T, n, _ *ownerlab.Node) {
			n.Set("lock", "A")
			time.Sleep(time.Millisecond)
			resending := owner.Caller{Owner: n.Owner, Sender: owner.Sender{Conn: 7, Waited: true, Resent: true, Since: n.Now()}}
			time.Sleep(time.Millisecond)
			stored, others, _ := strings.Cut(meanwhile, ",")
			if stored != "" {
				n.Set(stored, "B")
			}
			for i := 0; others != "" && i < 2000; i++ {
				n.Set(fmt.Sprint("other", i), "C")
			}
			key := []byte("lock")
			_, err := resending.Delete(n.Now(), shard.Hash(key), key)
			require.NoError(t, err)
			require.Equal(t, stored == "lock", n.Value("lock") != "", meanwhile)
		})
	}
}

// 1 A store waits. 2 So many other keys are deleted that the owner cannot tell whether its key was among them.
func TestSchedule_R20_ADoubtCountsOnlyAfterAWaitForMemory(t *testing.T) {
	withTwo(t, func(t *testing.T, n, _ *ownerlab.Node) {
		waiting := owner.Caller{Owner: n.Owner, Sender: owner.Sender{Conn: 7, Waited: true, Since: n.Now()}}
		time.Sleep(time.Second)
		for i := range 20_000 {
			n.Void(fmt.Sprint("unrelated", i))
		}
		key := []byte("k")
		_, err := waiting.Put(n.Now(), shard.Hash(key), key, lease.Set, lease.Item{Value: []byte("v1")})
		require.NoError(t, err)
		require.Equal(t, "v1", n.Value("k"))

		waiting.Sender.ForMemory = true
		_, err = waiting.Put(n.Now(), shard.Hash(key), key, lease.Set, lease.Item{Value: []byte("v2")})
		require.ErrorIs(t, err, owner.ErrOvertaken)
		require.Empty(t, n.Value("k"))
	})
}
