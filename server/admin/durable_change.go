package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func refuse(format string, args ...any) error {
	return &control.Refusal{Text: fmt.Sprintf(format, args...)}
}

// changeDurable adds, removes or narrows prefixes, and reports how far the nodes have followed.
func (s *Server) changeDurable(r *http.Request) (any, error) {
	var req api.DurableRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	if s.cluster == nil {
		return nil, noClusterError()
	}
	for _, p := range req.Prefixes {
		if !protocol.PlainKey([]byte(p)) {
			return nil, badRequest("the prefix %.80q must have 1 to %d bytes without spaces", p, protocol.MaxKey)
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), agreementTimeout)
	defer cancel()
	change, progress := s.addDurable, url.Values{"adopt": {"1"}}
	switch {
	case req.Narrow != "" && (req.Remove || len(req.Prefixes) == 0):
		return nil, badRequest("narrow needs the longer prefixes, and no remove")
	case req.Narrow != "":
		change = s.narrowDurable
	case req.Remove:
		change, progress = s.removeDurable, nil
	}
	if err := change(ctx, &req); err != nil {
		return nil, agreementError(err)
	}
	out, err := s.declared(ctx, progress)
	if err != nil {
		return nil, err
	}
	if note := alreadyCovered(req.Prefixes, s.cluster.Overview().Durable.Prefixes); note != "" && !req.Remove {
		out.Says = strings.TrimSuffix(note+"; "+out.Says, "; ")
	}
	return out, nil
}

// alreadyCovered names a prefix whose declaration has no effect.
func alreadyCovered(added []string, declared shard.Prefixes) string {
	for _, p := range added {
		if i := declared.Of([]byte(p)); i >= 0 && declared[i] != p {
			return fmt.Sprintf("%q adds nothing, because it is within the durable prefix %q, which `leasectl durable narrow` can replace", p, declared[i])
		}
	}
	return ""
}

// overlap returns the first two prefixes that have keys in common.
func overlap(some, others []string) (one, other string, found bool) {
	for _, one := range some {
		for _, other := range others {
			if strings.HasPrefix(one, other) || strings.HasPrefix(other, one) {
				return one, other, true
			}
		}
	}
	return "", "", false
}

func (s *Server) addDurable(ctx context.Context, req *api.DurableRequest) error {
	var added shard.Prefixes
	return s.cluster.ChangeDurable(ctx, func(all shard.Prefixes) (shard.Prefixes, error) {
		added = nil
		for _, p := range slices.Sorted(slices.Values(req.Prefixes)) {
			if all.Cover([]byte(p)) {
				continue
			}
			if _, narrower, found := overlap([]string{p}, all); found {
				return nil, refuse("%q contains the durable prefix %q: declare longer prefixes for the other keys", p, narrower)
			}
			added, all = append(added, p), append(all, p)
			slices.Sort(all)
		}
		return all, nil
	}, func() error { return s.checkAdded(ctx, added, req.Force) })
}

// ownPrefixes are those of the keys that Leasecache's clients fill for themselves, without a namespace.
var ownPrefixes = []string{reserved.MarkerPrefix, "sqlwait:", "leasecache:"}

func (s *Server) checkAdded(ctx context.Context, added shard.Prefixes, force bool) error {
	if p, own, found := overlap(added, ownPrefixes); found {
		return refuse("%q overlaps %q, which Leasecache uses itself: name a longer prefix", p, own)
	}
	if err := s.refuseIfWaiting(); err != nil { // an offline shard could neither adopt its values nor take new ones
		return err
	}
	parts, err := s.askAllDurable(ctx, url.Values{"add": added})
	if err != nil {
		return err
	}
	for _, part := range parts {
		if p, other, found := overlap(added, part.Followed); found {
			return refuse("%q overlaps the followed prefix %q, whose keys are copies of rows", p, other)
		}
		if p, other, found := overlap(added, part.LeaseOnly); found {
			return refuse("%q overlaps --lease-only %s of %s, where nothing could be stored", p, other, part.Node)
		}
		if part.Filled != "" && !force {
			return refuse("cached rows have keys that begin with %q, and would not be cached any more: "+
				"name longer prefixes, or pass --force if no cache uses these keys", part.Filled)
		}
		if part.Hidden > 0 {
			return refuse("%d shards of %s are in doubt or quarantined, which hides their values: "+
				"run `leasectl fence run --all`, or wait for the quarantine to end, and repeat the command", part.Hidden, part.Node)
		}
		copies := int64(min(len(parts), 2))
		if needed := part.UsedBytes + copies*part.Cost; part.Cost > 0 && needed > part.RoomBytes {
			return refuse("%s would need about %d MiB for durable values, and has room for %d MiB, a third of its --memory: "+
				"raise that, or add nodes", part.Node, needed>>20, part.RoomBytes>>20)
		}
	}
	return nil
}

func (s *Server) askAllDurable(ctx context.Context, query url.Values) ([]durablePart, error) {
	parts, missing := s.askDurable(ctx, query)
	if len(missing) > 0 {
		return nil, fmt.Errorf("nothing was done, because %s does not reply: %s", missing[0].Node, missing[0].Error)
	}
	return parts, nil
}

func (s *Server) removeDurable(ctx context.Context, req *api.DurableRequest) error {
	var removed []string
	return s.cluster.ChangeDurable(ctx, func(all shard.Prefixes) (shard.Prefixes, error) {
		removed = slices.DeleteFunc(slices.Clone(req.Prefixes), func(p string) bool { return !slices.Contains(all, p) })
		return slices.DeleteFunc(all, func(p string) bool { return slices.Contains(removed, p) }), nil
	}, func() error {
		if req.Force {
			return nil
		}
		for _, p := range removed {
			values, err := s.countOutside(ctx, p, nil)
			if err != nil {
				return err
			}
			if values > 0 {
				return refuse("%q has %d values, which its removal deletes: pass --force if that is meant", p, values)
			}
		}
		return nil
	})
}

func (s *Server) narrowDurable(ctx context.Context, req *api.DurableRequest) error {
	var narrower shard.Prefixes
	for _, p := range slices.Sorted(slices.Values(req.Prefixes)) {
		if p == req.Narrow || !strings.HasPrefix(p, req.Narrow) {
			return refuse("%q does not narrow %q: name longer prefixes that begin with it", p, req.Narrow)
		}
		if !narrower.Cover([]byte(p)) {
			narrower = append(narrower, p)
		}
	}
	return s.cluster.ChangeDurable(ctx, func(all shard.Prefixes) (shard.Prefixes, error) {
		if i := slices.Index(all, req.Narrow); i >= 0 {
			return slices.Replace(all, i, i+1, narrower...), nil
		}
		isMissing := func(p string) bool { return !slices.Contains(all, p) }
		if slices.ContainsFunc(narrower, isMissing) {
			return nil, refuse("%q was not declared: `leasectl durable` lists the prefixes", req.Narrow)
		}
		return all, nil // the request is repeated
	}, func() error {
		if req.Force {
			return nil
		}
		outside, err := s.countOutside(ctx, req.Narrow, narrower)
		if outside > 0 {
			return refuse("%q has %d values outside of these prefixes, which would be deleted: "+
				"name their prefixes too, or pass --force if that is meant", req.Narrow, outside)
		}
		return err
	})
}

// declared asks the nodes how far they have followed the newest declaration.
func (s *Server) declared(ctx context.Context, query url.Values) (api.Declared, error) {
	parts, missing := s.askDurable(ctx, query)
	v := s.cluster.Overview()
	out := api.Declared{OK: true, Left: int64(len(missing))}
	adopted := route.NewShards(uint32(len(v.Shards)))
	for _, part := range parts {
		switch {
		case part.Failure != "":
			return out, agreementError(part.adoptionError())
		case part.Changes < v.Durable.Changes:
			out.Left++
		default:
			adopted.AddAll(part.Adopted)
		}
	}
	if query.Has("adopt") {
		unadopted := len(v.Shards) - len(slices.Collect(adopted.All()))
		out.Left = max(out.Left, int64(unadopted), int64(v.BackupsDue))
		if len(parts) == 1 {
			out.Says = "a single node has no backup, so these values are on its disk only"
		}
	}
	return out, nil
}

// adoptionError explains why a node has left some values of a new prefix in its cache.
func (part *durablePart) adoptionError() error {
	if part.WaitingShards > 0 {
		return refuse("the prefixes are declared, but some values on %s stay ordinary ones, because %s", part.Node, waitingText(part.WaitsFor))
	}
	reason, cure := part.Failure, "raise --memory"
	if detail, isSmallDisk := strings.CutPrefix(reason, protocol.TextDurableSmallDisk); isSmallDisk {
		reason, _, _ = strings.Cut(detail, ";")
		cure = "enlarge that disk"
	}
	return refuse("the prefixes are declared, but some values on %s stay ordinary ones (%s): "+
		"delete values or %s, and repeat the command", part.Node, reason, cure)
}
