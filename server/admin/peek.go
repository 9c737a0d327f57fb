package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	// pathValuePart is api.PathGet with the bytes from ?offset=N that fit into a reply to another node.
	pathValuePart = api.PathPeek + "/part"
	maxValuePart  = server.MaxQueryReply / 2

	enoughPeeked = 4 << 20 // bytes of values that end a reply
)

func peekedKeys(q url.Values, _ []byte) (names []api.Name) {
	for _, key := range q["key64"] {
		names = append(names, api.Name{Key64: key})
	}
	return names
}

func (s *Server) peek(r *http.Request) (any, error) {
	names := peekedKeys(r.URL.Query(), nil)
	if len(names) > api.MaxPeek {
		return nil, badRequest("give at most %d keys", api.MaxPeek)
	}
	out, size := api.Peeked{Values: []api.Get{}}, 0
	for _, name := range names {
		value, err := s.peekAtOwner(r.Context(), name)
		if err != nil {
			return nil, err
		}
		value.Meta = hideTags(r, value.Meta)
		out.Values = append(out.Values, *value)
		size += len(value.Data)
		if size >= enoughPeeked {
			break
		}
	}
	return out, nil
}

// peekAtOwner joins the parts of a value. If it changes between them, it counts as not found.
func (s *Server) peekAtOwner(ctx context.Context, name api.Name) (*api.Get, error) {
	key, err := name.Bytes()
	if err != nil {
		return nil, badRequest("%v", err)
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	id, node := s.srv.OwnerOf(key)
	if node == "" {
		return nil, httpError{http.StatusServiceUnavailable, fmt.Sprintf("shard %d has no owner at present", id)}
	}
	for whole := new(api.Get); ; {
		query := url.Values{"key64": {name.Key64}, "offset": {strconv.Itoa(len(whole.Data))}}
		parts, missing := decodeReplies[api.Get](s.ask(ctx, []string{node}, pathValuePart, query))
		if len(missing) > 0 {
			return nil, httpError{http.StatusServiceUnavailable, node + ": " + missing[0].Error}
		}
		switch part := &parts[0]; {
		case part.Meta == nil:
			return part, nil
		case whole.Meta == nil:
			whole = part
		case part.Meta.Version != whole.Meta.Version || len(part.Data) == 0:
			return &api.Get{Name: part.Name, Answer: part.Answer, Data: []byte{}}, nil
		default:
			whole.Data = append(whole.Data, part.Data...)
		}
		if len(whole.Data) >= min(whole.Meta.Size, api.MaxPeekValue) {
			return whole, nil
		}
	}
}

func (s *Server) valuePart(r *http.Request) (any, error) {
	offset, err := strconv.Atoi(r.URL.Query().Get("offset"))
	if err != nil || offset < 0 {
		return nil, badRequest("offset must be a number of bytes")
	}
	reply, err := s.get(r)
	if err != nil {
		return nil, err
	}
	value := reply.(api.Get)
	rest := value.Data[min(offset, len(value.Data)):]
	value.Data = rest[:min(maxValuePart, len(rest))]
	return value, nil
}
