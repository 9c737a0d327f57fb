package pagecache

import (
	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// reason says why a page is not cached.
type reason struct {
	detail  string // in the header Cache-Status
	cause   client.MissCause
	warning *warning.Cause // nil if a correct program can mean it
}

func mistake(detail, message, cure string) *reason {
	return &reason{detail, client.MissRefused, &warning.Cause{Name: "page", Message: "a page is not cached, " + message, Cure: cure}}
}

// The reasons in a request.
var (
	personal     = &reason{detail: "personal", cause: client.MissBypassed}
	special      = &reason{detail: "special-request", cause: client.MissBypassed}
	longURL      = &reason{detail: "long-url", cause: client.MissBypassed}
	unconfirmed  = &reason{detail: "unconfirmed", cause: client.MissUnconfirmed}
	unavailable  = &reason{detail: "unavailable", cause: client.MissUnavailable}
	firstRequest = &reason{detail: "first-request", cause: client.MissBypassed}
)

// The reasons in a rendering.
var (
	private      = &reason{detail: "private", cause: client.MissRefused}
	streamed     = &reason{detail: "stream", cause: client.MissRefused}
	otherStatus  = &reason{detail: "status", cause: client.MissRefused}
	incomplete   = &reason{detail: "incomplete", cause: client.MissRefused}
	uncachedPart = &reason{detail: "uncached-part", cause: client.MissRefused}
)

// The mistakes in a program.
var (
	badSetup = mistake("setup", "because the arguments of pagecache.Handler are invalid",
		"correct them, and call pagecache.Handler once for each name")
	unknownGo = mistake("setup", "because this release of Go keeps a request's path values in an unknown place",
		"upgrade the client, or build the program with an earlier Go")
	largeBody = mistake("large-body", "because its body has more than 512 KiB",
		"compress the body inside of pagecache.Handler, or split the page")
	badParts = mistake("bad-parts", "because it has too many parts, or some of another namespace or cluster",
		"read a list as one value, and use one client for the page and its parts")
	noParts = mistake("no-parts", "because its handler has read no typed cache and no cached query",
		"read through a typed cache or the connector, and pass the request's context to a pool of workers")
	contextValue = mistake("context-value", "because its handler, or a loader, reads a value from the request's context",
		"let pagecache.Options.Personal report such requests; "+
			"docs/client/pages.md has recipes for loggers, request ids, sessions and gin")
	innerRouting = mistake("context-value",
		"because routing continues inside of pagecache.Handler, or the router's version is unknown",
		"wrap the handler of each route, and no subrouter")
	cookie = mistake("cookie", "because its handler has set a cookie",
		"set cookies in a layer around pagecache.Handler")
	nonce = mistake("nonce", "because its Content-Security-Policy has a nonce",
		"allow its scripts by their hashes")
	unnamedHeader = mistake("vary", "because its response varies by a header that its key lacks",
		"name that header in pagecache.Options.Vary")
	needsLogin = mistake("login", "because its handler demands a login, but does not get the headers of a visitor",
		"check access in a layer around pagecache.Handler, or let pagecache.Options.Personal report requests with a login")
)
