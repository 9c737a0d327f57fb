package watch

import (
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/owner"
)

// NotifyGet reports that a connection has looked up a key.
func (h *Hub) NotifyGet(conn int64, key []byte, found owner.Found, size int) {
	event := protocol.WatchEvent{Kind: protocol.WatchGet, Key: key, Conn: conn}
	switch found {
	case owner.Present:
		event.Status, event.Class, event.Size = "found", protocol.SlabClass, size
	case owner.Expired:
		event.Status = "expired"
	case owner.Flushed:
		event.Status = "flushed"
	default:
		event.Status = "not_found"
	}
	h.Notify(Fetchers, &event)
}

// NotifyEvicted reports an eviction. It is called under a bucket's lock.
func (h *Hub) NotifyEvicted(now int64, key []byte, it memory.Item) {
	event := protocol.WatchEvent{
		Kind: protocol.WatchEviction, Key: key, Fetched: it.Fetched, Class: protocol.SlabClass, Size: len(it.Value),
		TTL: -1, Idle: max(0, now-it.Accessed) / clock.Second,
	}
	if it.Expires != 0 {
		event.TTL = (it.Expires - now) / clock.Second
	}
	h.Notify(Evictions, &event)
}
