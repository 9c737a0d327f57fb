package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/owner"
)

// A cursor of events has a number for each node, in the form of a URL's query. A node without one gives all its events.

// maxTracedTags limits the tags whose events are shown with those of a key.
const maxTracedTags = 32

func (s *Server) events(r *http.Request) (any, error) {
	q := r.URL.Query()
	limit, err := limitOf(r, api.DefaultLimit, api.MaxEvents)
	if err != nil {
		return nil, err
	}
	filter, err := eventFilter(q)
	if err != nil {
		return nil, err
	}
	if q.Get("cursor") == api.CursorNow {
		q.Set("cursor", s.cursorAfterAll())
	}
	cursors, err := parseCursors(q.Get("cursor"))
	if err != nil {
		return nil, err
	}
	if fromNode(r.Context()) {
		filter.Tags = q["tag"]
		return s.localEvents(cursors, filter, limit), nil
	}
	q.Del("tag") // the user may have no right to it
	if len(filter.Key) > 0 {
		q["tag"] = s.tagsOf(r.Context(), filter.Key)
	}
	parts, missing := decodeReplies[api.Events](s.askNodes(r.Context(), api.PathEvents, q))
	out := api.Events{Events: []api.Event{}, Missing: missing}
	for _, part := range parts {
		out.Events, out.Truncated = append(out.Events, visibleEvents(r, part.Events)...), out.Truncated || part.Truncated
		next, _ := url.ParseQuery(part.Cursor) // localEvents made it
		maps.Copy(cursors, next)
	}
	slices.SortStableFunc(out.Events, func(a, b api.Event) int { return a.Time.Compare(b.Time) })
	if over := len(out.Events) - limit; over > 0 {
		out.Events, out.Truncated = out.Events[over:], true
	}
	out.Cursor = cursors.Encode()
	return out, nil
}

// visibleEvents hides from the administrator of a prefix the tags of others, and the clients that flushed.
func visibleEvents(r *http.Request, events []api.Event) (visible []api.Event) {
	if maySee(r, api.Name{}) {
		return events
	}
	for _, e := range events {
		e.Tags = slices.DeleteFunc(e.Tags, func(tag api.Name) bool { return !maySee(r, tag) })
		if e.Kind == lease.EventFlushed.String() {
			e.Client, e.User = "", ""
		} else if e.Name == (api.Name{}) && len(e.Tags) == 0 {
			continue
		}
		visible = append(visible, e)
	}
	return visible
}

func eventFilter(q url.Values) (f owner.EventFilter, err error) {
	if q.Has("prefix") || !q.Has("key") && !q.Has("key64") {
		f.Prefix, err = prefixOf(q)
		return f, err
	}
	f.Key, err = keyOf(q)
	return f, err
}

// cursorAfterAll returns the cursor with which the events of each member begin after its next reply.
func (s *Server) cursorAfterAll() string {
	cursors := url.Values{}
	for _, node := range s.memberIDs() {
		cursors.Set(node, strconv.FormatUint(math.MaxUint64, 10))
	}
	return cursors.Encode()
}

func parseCursors(text string) (url.Values, error) {
	cursors, err := url.ParseQuery(text)
	if err != nil {
		return nil, errCursor
	}
	for node := range cursors {
		if _, err := strconv.ParseUint(cursors.Get(node), 10, 64); err != nil {
			return nil, errCursor
		}
	}
	return cursors, nil
}

// tagsOf returns the tags of the fills that the key's owner remembers, the newest first.
func (s *Server) tagsOf(ctx context.Context, key []byte) (tags []string) {
	_, node := s.srv.OwnerOf(key)
	parts, _ := decodeReplies[api.Events](s.ask(ctx, []string{node}, api.PathEvents, url.Values{"key": {string(key)}}))
	for _, part := range parts {
		for _, e := range slices.Backward(part.Events) {
			for _, name := range e.Tags {
				if tag, err := name.Bytes(); err == nil && len(tags) < maxTracedTags && !slices.Contains(tags, string(tag)) {
					tags = append(tags, string(tag))
				}
			}
		}
	}
	return tags
}

// localEvents returns the newest events that fit into a node's reply.
func (s *Server) localEvents(cursors url.Values, filter owner.EventFilter, limit int) api.Events {
	node, _, _ := s.srv.Node()
	cursor, _ := strconv.ParseUint(cmp.Or(cursors.Get(node), "0"), 10, 64) // parseCursors has checked it
	events, next, lost := s.srv.Events(cursor, filter, limit)
	out := api.Events{Cursor: url.Values{node: {strconv.FormatUint(next, 10)}}.Encode(), Truncated: lost}
	room := server.MaxQueryReply - 1<<10
	for _, e := range slices.Backward(events) {
		event := eventJSON(node, &e)
		text, _ := json.Marshal(event) // an error returns when the reply is encoded
		room -= len(text) + 1
		if room < 0 {
			out.Truncated = true
			break
		}
		out.Events = append(out.Events, event)
	}
	slices.Reverse(out.Events)
	return out
}

func eventJSON(node string, e *server.Event) api.Event {
	out := api.Event{
		Time: e.Time.UTC(), Node: node, Kind: e.Kind.String(), Name: api.NameOf(e.Key),
		Token: api.Token(e.Token), Reason: reasonNames[e.Reason], LoadMS: millis(e.Took),
		Client: e.Client, User: e.User, Via: e.Via,
	}
	switch e.Kind {
	case lease.EventFilled, lease.EventStored:
		out.TTLMS = new(int64(-1))
		if e.TTL >= 0 {
			*out.TTLMS = millis(e.TTL)
		}
	case lease.EventTagInvalidated, lease.EventTagIntent, lease.EventTagIntentEnded:
		out.Name, out.Tags = api.Name{}, []api.Name{out.Name}
	}
	for _, tag := range lease.Tags(e.Tags) {
		out.Tags = append(out.Tags, api.NameOf(tag))
	}
	return out
}
