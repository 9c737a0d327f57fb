package system

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/wire"
	"github.com/leasecache/leasecache/protocol"
)

const tooSmall = "SERVER_ERROR cannot write durable values: the disk is too small, by "

// nodeOnDisk returns the options of a node whose data directory is a volume of its own.
func nodeOnDisk(t *testing.T, bytes int64) (process.Options, *netlab.Disk) {
	o, disk := durableNode(), netlab.NewDisk(t, bytes)
	o.DataDir = disk.Dir
	return o, disk
}

func setRequest(key string) string {
	return fmt.Sprintf("set %s 0 0 %d\r\n%s\r\n", key, valueBytes, valueOf(key))
}

// setAll sends a set for each key at once, and returns the replies.
func setAll(t *testing.T, c net.Conn, keys []string) []string {
	var requests strings.Builder
	for _, key := range keys {
		requests.WriteString(setRequest(key))
	}
	return send(t, c, requests.String(), len(keys))
}

// mustSet stores all keys on one connection. It repeats a set that has waited too long for a compaction,
// as it may on a busy machine.
func mustSet(t *testing.T, c net.Conn, keys []string) {
	for deadline := time.Now().Add(patience); len(keys) > 0; {
		require.True(t, time.Now().Before(deadline), "%d keys are left", len(keys))
		batch := keys[:min(len(keys), 100)]
		keys = slices.Clip(keys[len(batch):])
		for i, reply := range setAll(t, c, batch) {
			if reply != "STORED" {
				require.Equal(t, "SERVER_ERROR "+protocol.TextDurableDisk, reply)
				keys = append(keys, batch[i])
			}
		}
	}
}

// fillUntilRefused takes the disk's free space, except for spare bytes, until the node refuses a set
// of key because its disk is too small. One fill may not be enough, as a compaction frees space.
//
// It reconnects if needed. A node accepts sets until it has noticed that its space is gone, and it
// closes the connection if the disk then fails to take one of them.
func fillUntilRefused(t *testing.T, p *process.Process, disk *netlab.Disk, spare int64, key string) {
	conn := wire.Pipeline{Addr: p.Listen, Timeout: patience}
	defer conn.Close()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		disk.Fill(spare)
		require.NoError(t, conn.Send([]byte(setRequest(key))))
		reply, err := conn.Receive()
		require.NoError(t, err)
		require.Contains(t, reply.String(), tooSmall)
	}, patience, 50*time.Millisecond)
}

// mustDelete deletes all keys, and reconnects if needed. A flush or compaction that does not fit takes
// the disk's last bytes just before it gives up, and a delete in that moment loses its connection.
func mustDelete(t *testing.T, p *process.Process, keys []string) {
	conn := wire.Pipeline{Addr: p.Listen, Timeout: patience}
	defer conn.Close()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for ; len(keys) > 0; keys = keys[1:] {
			require.NoError(t, conn.Send([]byte("ld "+keys[0]+"\r\n")))
			reply, err := conn.Receive()
			require.NoError(t, err)
			require.Regexp(t, "^HD", reply.String())
		}
	}, patience, 50*time.Millisecond)
}

func TestSchedule_D16_AJournalOnASmallDiskHasNoDeadEnd(t *testing.T) {
	options, disk := nodeOnDisk(t, 36<<20) // the Raft log takes 4 MiB of it
	c := durableCluster(t, options)
	p := c.Nodes[0]
	leasectl(t, p, "durable", "add", "cart:")
	conn, carts := dial(t, p.Listen), numbered("cart:", 600)
	for range 10 { // that is more than the volume
		mustSet(t, conn, carts)
	}

	// The values outgrow the volume.
	growUntilRefused := func() {
		for {
			key := fmt.Sprint("cart:more:", len(carts))
			reply := setAll(t, conn, []string{key})[0]
			if strings.HasPrefix(reply, tooSmall) {
				return
			}
			if reply == "STORED" {
				carts = append(carts, key)
			}
		}
	}
	growUntilRefused()
	require.InDelta(t, 7<<20, len(carts)*valueBytes, 1<<20, "the manual's rule for the size of a volume")

	// The measured size of the volume varies by a few pages, so right at the limit the refusal comes
	// and goes. Take some space to get clear of the limit, and write on until the node has noticed.
	require.NoError(t, os.WriteFile(filepath.Join(disk.Dir, "other"), make([]byte, 256<<10), 0o600))
	mustSet(t, conn, carts[:1])
	growUntilRefused()
	requireRefusal(t, p, "is too small for its durable values", "doctor")
	app, err := client.New(client.Options{Addrs: []string{p.Listen}})
	require.NoError(t, err)
	defer app.Close()
	err = store.New[string, int](app, "cart", 0).Set(t.Context(), "new", 1)
	require.ErrorIs(t, err, store.ErrDisk)
	require.ErrorContains(t, err, "the disk is too small, by 1 MiB")
	for range 3 {
		mustSet(t, conn, carts)
	}
	invalidateValues(t, p, carts[:300])
	mustSet(t, conn, carts[:100])

	// Another program takes the space that a compaction needs.
	fillUntilRefused(t, p, disk, 3<<20, carts[0])
	mustDelete(t, p, carts[:100])
	disk.Free()
	require.Eventually(t, func() bool { return setAll(t, conn, carts[300:301])[0] == "STORED" }, patience, 50*time.Millisecond)

	require.NoError(t, p.Kill())
	c.Start(0)
	require.Zero(t, hitsOf(t, c.Nodes[0], carts[:300]))
	require.Equal(t, len(carts)-300, hitsOf(t, c.Nodes[0], carts[300:]))
}

func TestDeclaringMoreValuesThanTheDiskHoldsNamesTheDisk(t *testing.T) {
	options, _ := nodeOnDisk(t, 24<<20)
	p := durableCluster(t, options).Nodes[0]
	carts := storeValues(t, p, numbered("cart:", 1000))
	requireRefusal(t, p, "(the disk is too small, by 1 MiB): delete values or enlarge that disk", "durable", "add", "cart:")
	require.Equal(t, len(carts), hitsOf(t, p, carts))
}

func TestAMemberWithASmallDiskHandsItsShardsOver(t *testing.T) {
	small, _ := nodeOnDisk(t, 24<<20)
	c := durableCluster(t, durableNode(), durableNode(), small)
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	conn, carts := dial(t, c.Listen(0)), numbered("cart:", 1500)
	for _, cart := range carts {
		require.Eventually(t, func() bool { return setAll(t, conn, []string{cart})[0] == "STORED" }, patience, time.Microsecond)
	}
	require.Eventually(t, func() bool { return metric(t, c.Nodes[2], "leasecache_durable_used_bytes") == 0 }, patience, 50*time.Millisecond)
	requireRefusal(t, c.Nodes[0], "the disk of n3 is too small", "doctor")
	require.Equal(t, len(carts), hitsOf(t, c.Nodes[0], carts))
}
