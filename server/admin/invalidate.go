package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Limits of a request, in bytes.
const (
	maxKey  = 250
	maxTag  = 64
	maxBody = 4 << 20
)

func (s *Server) invalidate(r *http.Request) (any, error) {
	var req api.InvalidateRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	names := req.Names()
	switch {
	case (len(names) == 0) == (req.Tag == ""):
		return nil, badRequest("give keys or one tag")
	case len(req.Tag) > maxTag:
		return nil, badRequest("a tag has 1 to %d bytes", maxTag)
	}
	out := api.Invalidated{Keys: []api.InvalidatedKey{}, Tag: req.Tag}
	if req.Tag != "" {
		token, err := s.srv.InvalidateTag(r.Context(), []byte(req.Tag))
		out.Token = api.Token(token)
		return out, err
	}
	keys := make([][]byte, len(names))
	for i, n := range names {
		key, err := n.Bytes()
		if err == nil {
			err = checkKey(key)
		}
		if err != nil {
			return nil, badRequest("%v", err)
		}
		keys[i] = key
	}
	looking, cancel := context.WithTimeout(r.Context(), lookForValues)
	defer cancel()
	// Several at a time, because each may wait for the near copies of its key.
	group, ctx := errgroup.WithContext(r.Context())
	group.SetLimit(64)
	out.Keys = make([]api.InvalidatedKey, len(keys))
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		had := s.hasValue(looking, keys[i])
		group.Go(func() error {
			token, err := s.srv.Invalidate(ctx, keys[i])
			out.Keys[i] = api.InvalidatedKey{Name: names[i], Token: api.Token(token), Dropped: had}
			return err
		})
	}
	return out, cmp.Or(group.Wait(), r.Context().Err())
}

// lookForValues limits how much the questions for values may delay an invalidation.
const lookForValues = time.Second

// hasValue asks the owner of a key. It returns nil if the answer is unknown.
func (s *Server) hasValue(ctx context.Context, key []byte) *bool {
	_, node := s.srv.OwnerOf(key)
	if node == "" || ctx.Err() != nil {
		return nil
	}
	found, _ := decodeReplies[api.Inspect](s.ask(ctx, []string{node}, api.PathInspect, url.Values{"key64": {base64.StdEncoding.EncodeToString(key)}}))
	if len(found) == 0 {
		return nil
	}
	return new(found[0].Value != nil)
}
