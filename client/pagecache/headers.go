package pagecache

import (
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
)

const (
	acceptEncoding = "Accept-Encoding"
	forwardedProto = "X-Forwarded-Proto"
	cacheControl   = "Cache-Control"
	cacheStatus    = "Cache-Status" // RFC 9211
	cacheName      = "Leasecache"
)

// markUncached prepares the header of a response that is only for one request.
func markUncached(header http.Header, forward string, why *reason) {
	header.Add(cacheStatus, cacheName+"; "+forward+"; detail="+why.detail)
	markPrivate(header)
}

// markPrivate keeps a response out of shared caches, unless the program has said otherwise. Without it, Varnish keeps a response for
// minutes. Fastly ignores "no-cache" alone.
func markPrivate(header http.Header) {
	if header[cacheControl] == nil {
		header.Set(cacheControl, "private, no-cache")
	}
}

// forcePrivate removes all that would let a proxy keep a response, and leaves the restrictions:
//
//	1: the handler says "public", and prints a header. 2: Ann's first request has that header. 3: a CDN gives her page to Bob.
func forcePrivate(header http.Header) {
	others := []string{"Surrogate-Control", "Edge-Control", "X-Accel-Expires", "Expires"}
	before := strings.ToLower(strings.Join(header[cacheControl], ","))
	control := "private, no-cache"
	if strings.Contains(before, "no-store") { // from a layer further out
		control = "private, no-store"
	}
	if strings.Contains(before, "no-transform") {
		control += ", no-transform"
	}
	maps.DeleteFunc(header, func(name string, _ []string) bool {
		name = http.CanonicalHeaderKey(name)
		return strings.HasSuffix(name, cacheControl) || slices.Contains(others, name)
	})
	header.Set(cacheControl, control)
}

// markShared lets proxies keep a page. Varnish would serve it for a grace period beyond that, despite "must-revalidate".
func markShared(header http.Header, seconds int) {
	if header[cacheControl] != nil {
		return
	}
	header.Set(cacheControl, fmt.Sprintf("max-age=0, s-maxage=%d, stale-while-revalidate=0", seconds))
	addVary(header, "Cookie", "Authorization") // so the guests' page does not replace a visitor's own
	if header["Content-Encoding"] != nil {
		addVary(header, acceptEncoding)
	}
}

// addVary adds names to the header Vary. It leaves one line, because older releases of nginx obey only the last one.
func addVary(header http.Header, names ...string) {
	if len(names) == 0 && len(header["Vary"]) < 2 {
		return
	}
	var all []string
	for _, name := range slices.Concat(slices.Collect(words(header, "Vary")), names) {
		if !slices.ContainsFunc(all, func(known string) bool { return strings.EqualFold(known, name) }) {
			all = append(all, name)
		}
	}
	header.Set("Vary", strings.Join(all, ", "))
}

// addHeader copies a handler's header. It keeps the lists that layers further out have begun, and their "private".
func addHeader(to, from http.Header) {
	lists := []string{"Vary", "Set-Cookie", "Link", "Content-Security-Policy", "Server-Timing", "X-Robots-Tag"}
	for name, values := range from {
		if slices.Contains(lists, name) || name == cacheControl && forbidsSharing(to) {
			to[name] = slices.Concat(to[name], values)
		} else {
			to[name] = slices.Clone(values)
		}
	}
	addVary(to)
}

// sniffBytes is how much of a body http.DetectContentType reads.
const sniffBytes = 512

// addType guesses a missing Content-Type by the rules of net/http, which does not do so itself if a layer further out compresses.
// from is the handler's header.
func addType(to, from http.Header, body []byte) {
	_, hasType := to["Content-Type"] // nil asks for no type
	isEncoded := from.Get("Content-Encoding") != "" || from.Get("Transfer-Encoding") != ""
	if !hasType && !isEncoded && len(body) > 0 {
		to.Set("Content-Type", http.DetectContentType(body))
	}
}

// canonical returns a copy of a header. A handler can write "set-cookie" into the map, and net/http would send it.
func canonical(header http.Header) http.Header {
	clean := make(http.Header, len(header))
	for name, values := range header {
		name = http.CanonicalHeaderKey(name)
		clean[name] = append(clean[name], values...)
	}
	return clean
}

// words returns the members of a header that is a list.
func words(header http.Header, name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, line := range header[name] {
			for word := range strings.SplitSeq(line, ",") {
				word = strings.TrimSpace(word)
				if word != "" && !yield(word) {
					return
				}
			}
		}
	}
}

// forbidsSharing reports whether a handler has marked its response as one for a single visitor.
func forbidsSharing(header http.Header) bool {
	for _, name := range []string{cacheControl, "Cdn-Cache-Control", "Surrogate-Control", "Vary"} {
		for word := range words(header, name) {
			directive, _, _ := strings.Cut(strings.ToLower(word), "=")
			if directive == "private" || directive == "no-store" || directive == "*" {
				return true
			}
		}
	}
	return false
}

// proxiesMayServe reports whether Cache-Control lets a proxy repeat a response without asking.
func proxiesMayServe(header http.Header) bool {
	for word := range words(header, cacheControl) {
		if strings.EqualFold(word, "no-cache") {
			return false
		}
	}
	return !forbidsSharing(header)
}

func hasNonce(header http.Header) bool {
	has := func(policy string) bool { return strings.Contains(strings.ToLower(policy), "'nonce-") }
	return slices.ContainsFunc(header["Content-Security-Policy"], has) ||
		slices.ContainsFunc(header["Content-Security-Policy-Report-Only"], has)
}

// matches reports whether a request already has the page with an ETag. A proxy may have added or removed "W/".
func matches(request http.Header, etag string) bool {
	for tag := range words(request, "If-None-Match") {
		if tag == "*" || strings.TrimPrefix(tag, "W/") == etag {
			return true
		}
	}
	return false
}
