package follow

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

// accepted reports whether every node has taken a proof as one for its mapping and database.
func accepted(nodes *api.Proofs) bool {
	return len(nodes.Nodes) > 0 && len(nodes.Missing) == 0 && !nodes.Unmapped
}

// announcementLife is the longest time to live.
const announcementLife = 30 * 24 * time.Hour

// announce follows the accepted proof of a heartbeat. It fills the announcement if that is absent, or not for the present catalog.
func (h *heart) announce(ctx context.Context, proved *Beat) {
	if !h.HasMarkers() || proved == nil {
		return
	}
	defer h.beats.announced.Store(proved)
	if proved.Catalog != h.catalog { // a heartbeat that invalidates it is under way
		return
	}
	ctx, cancel := context.WithTimeout(ctx, h.Bound/4) // the heartbeats must go on
	defer cancel()
	own := sqldeps.Announcement{
		Database: h.described.Database, Publication: h.stream.(QueryStream).Publication(),
		Catalog: proved.Catalog, Schema: proved.Schema, BoundMS: h.Bound.Milliseconds(),
	}
	if err := h.renewAnnouncement(ctx, own); err != nil {
		h.warn("cannot announce the tables, so queries are not cached", err)
	}
}

func (h *heart) renewAnnouncement(ctx context.Context, own sqldeps.Announcement) error {
	key := h.AnnouncementKey()
	old, err := h.cache.Read(ctx, key)
	if err != nil {
		return err
	}
	var found sqldeps.Announcement
	switch {
	case json.Unmarshal(old, &found) != nil || found.Database != own.Database || found.BoundMS < own.BoundMS:
	case found.Schema == own.Schema && found.Catalog == own.Catalog:
		h.agreed = true
		return nil
	case found.Schema == own.Schema && h.agreed: // after DDL that concerns only older clients
		found.Catalog = own.Catalog
		found.Add(parts.DigestOf(0, old))
		next, _ := json.Marshal(found) // only texts and numbers
		return h.cache.Replace(ctx, key, announcementLife, old, next)
	case found.Schema == "" && found.Catalog == own.Catalog:
		if older, err := h.stream.(QueryStream).HasOlderPeer(ctx); older || err != nil {
			return err
		}
	}
	if old != nil {
		if err := h.cache.Invalidate(ctx, key); err != nil {
			return err
		}
	}
	return h.cache.Fill(ctx, key, announcementLife, func() ([]byte, error) { return h.confirm(ctx, own) })
}

// confirm returns an announcement, or nil if it is outdated. It is called under the lease, which a change of the mapping voids:
//
//	1 The follower's proof is accepted. 2 Its mapping is uninstalled, and flushed. 3 It announces. 4 Nobody invalidates the markers.
func (h *heart) confirm(ctx context.Context, a sqldeps.Announcement) ([]byte, error) {
	nodes, err := h.cache.Prove(ctx, api.Proof{BoundMS: a.BoundMS})
	if err != nil || !accepted(&nodes) {
		return nil, err
	}
	// An older follower that starts from now on flushes before its first proof, which voids the lease or ends the announcement.
	older, err := h.stream.(QueryStream).HasOlderPeer(ctx)
	if err != nil {
		return nil, err
	}
	if older {
		a.Schema = ""
	}
	a.Nonce, h.agreed = rand.Text(), true
	return json.Marshal(a)
}
