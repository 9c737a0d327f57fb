package admin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	partsTimeout = 3 * time.Second // for all parts of a value, whose owners may hang
	maxNamespace = 32
)

// addParts checks the parts of a value as the Go client does, and corrects the answer.
func (s *Server) addParts(r *http.Request, key []byte, to *api.Inspect) {
	if main, isSide := reserved.MainKey(key); isSide {
		to.SideOf = new(api.NameOf(main))
	}
	if to.Value == nil || to.Value.Flags&reserved.FlagParts == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), partsTimeout)
	defer cancel()
	r = r.WithContext(ctx)
	value := s.peekFor(r, string(key))
	if value != nil && value.Found {
		stored, _, _ := reserved.SplitParts(value.Meta.Flags, value.Data)
		list, _ := parts.ParseKeys(stored)
		to.Parts = s.checkParts(r, key, list)
	}
	switch {
	case to.Answer != api.AnswerHit:
	case len(to.Parts) > 0 && to.Parts[0].State == api.PartChanged:
		to.Answer = api.AnswerChanged
	case value == nil, len(to.Parts) > 0 && to.Parts[0].State != api.PartSame:
		to.Answer = api.AnswerUnconfirmed
	}
}

func (s *Server) checkParts(r *http.Request, key []byte, list parts.List) (all []api.Part) {
	namespace := s.namespaceOf(r, key, list)
	for _, part := range slices.Sorted(maps.Keys(list)) {
		source := api.NameOf([]byte(parts.Source(part))).String()
		if part == reserved.AnnouncementKey {
			source = "the schema"
		}
		all = append(all, api.Part{Name: api.NameOf([]byte(namespace + part)), Source: source, State: s.stateOfPart(r, namespace+part, list[part])})
	}
	order := []string{api.PartChanged, api.PartUnconfirmed, api.PartUnknown, api.PartSame}
	slices.SortStableFunc(all, func(a, b api.Part) int { return slices.Index(order, a.State) - slices.Index(order, b.State) })
	return all
}

// namespaceOf finds what a list leaves out. A cached query has the namespace of its mapping. For other values it is the beginning of the key
// under which one of the first parts matches, or else is being written. Without one, the value has changed whatever its namespace is.
func (s *Server) namespaceOf(r *http.Request, key []byte, list parts.List) string {
	mapped := s.srv.Proofs().Coverage().NamespaceOf(key)
	if _, isQuery := list[reserved.AnnouncementKey]; isQuery {
		return mapped
	}
	shortest := make(map[string]int) // by the state of a part
	for _, part := range slices.Sorted(maps.Keys(list))[:min(len(list), 8)] {
		for n := min(len(key), maxNamespace); n >= len(mapped); n-- {
			state := s.stateOfPart(r, string(key[:n])+part, list[part])
			if state == api.PartSame {
				return string(key[:n])
			}
			shortest[state] = n
		}
	}
	if n, found := shortest[api.PartUnconfirmed]; found {
		return string(key[:n])
	}
	return string(key[:max(len(mapped), shortest[api.PartChanged])]) // the user may not see a shorter one
}

func (s *Server) stateOfPart(r *http.Request, key string, recorded parts.Digest) string {
	var announced parts.Succession
	switch now := s.peekFor(r, key); {
	case now == nil, now.Found && len(now.Data) < now.Meta.Size && !recorded.IsAnchor():
		return api.PartUnknown
	case !slices.Contains([]string{api.AnswerHit, api.AnswerLease, api.AnswerWait}, now.Answer):
		return api.PartUnconfirmed
	case now.Found && now.Meta.OfFormerHistory:
		return api.PartChanged
	case now.Found && parts.DigestOf(now.Meta.Flags, now.Data) == recorded, now.Found && recorded.Anchors(uint64(now.Meta.Version)),
		reserved.IsAnnouncement([]byte(key)) && json.Unmarshal(now.Data, &announced) == nil && announced.Continues(recorded):
		return api.PartSame
	}
	return api.PartChanged
}

// peekFor reads a key at its owner. It returns nil if the user of a request may not see a key, or if its owner does not reply.
func (s *Server) peekFor(r *http.Request, key string) *api.Get {
	name := api.Name{Key64: base64.StdEncoding.EncodeToString([]byte(key))}
	if !maySee(r, name) {
		return nil
	}
	value, _ := s.peekAtOwner(r.Context(), name)
	return value
}
