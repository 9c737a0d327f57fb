package server

import (
	"context"
	"strings"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
)

// Origin says where a request came from, for events. No right depends on it. Any part may be empty.
type Origin struct {
	Client string // its address
	Via    string // the node that forwarded the request, or "admin"
	User   string
}

// maxOrigin limits an encoded Origin, whose length is one byte in a call.
const maxOrigin = 255

// unknownOrigin is that of a forwarded request that names none.
var unknownOrigin = Origin{Via: "another node"}.encode()

func (o Origin) encode() string {
	text := strings.TrimRight(o.Client+"\n"+o.Via+"\n"+o.User, "\n")
	return text[:min(len(text), maxOrigin)]
}

func decodeOrigin(text string) (o Origin) {
	o.Client, text, _ = strings.Cut(text, "\n")
	o.Via, o.User, _ = strings.Cut(text, "\n")
	return o
}

// identify sets the origin of the client's requests.
func (e *executor) identify() {
	e.owner.By, e.originHead = Origin{Client: e.auth.from(), User: e.userName()}.encode(), nil
}

// originFor returns the bytes that go before a request which is forwarded to a node; nil if that may not know them.
func (e *executor) originFor(node string) []byte {
	if !e.srv.peer(node).knowsOrigins() {
		return nil
	}
	if e.originHead == nil {
		o := decodeOrigin(e.owner.By)
		o.Via = e.srv.cfg.Keeper.Node()
		e.originHead = originHead(o.encode())
	}
	return e.originHead
}

func originHead(origin string) []byte {
	return append([]byte{markOrigin, byte(len(origin))}, origin...)
}

// takeOrigin sets the origin of a forwarded request, and returns the request.
func (e *executor) takeOrigin(payload []byte) []byte {
	if len(payload) < 2 || payload[0] != markOrigin || len(payload) < 2+int(payload[1]) {
		e.owner.By = unknownOrigin
		return payload
	}
	end := 2 + int(payload[1])
	if e.owner.By != string(payload[2:end]) {
		e.owner.By = string(payload[2:end])
	}
	return payload[end:]
}

type originKey struct{}

// WithOrigin returns a context for Invalidate, InvalidateTag and Flush, whose events then have this origin.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// asCaller executes a command of an operator, and returns when the near copies that it concerns are over.
func (s *Server) asCaller(ctx context.Context, command func(by *owner.Caller) (lease.Token, error)) (lease.Token, error) {
	o, _ := ctx.Value(originKey{}).(Origin)
	by := &owner.Caller{Owner: s.owner, By: o.encode()}
	defer s.awaitHold(by)
	return command(by)
}
