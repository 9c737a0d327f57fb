package pagecache

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// inputs is all that the handler learns of a request whose response may become the page.
//
// INVARIANT: both the key and the handler's request are made from the inputs alone.
//
//	1: Ann sends a header that is not in the key. 2: the handler writes it into the page. 3: Bob gets that page.
type inputs struct {
	host, target, pattern string
	url                   url.URL // a layer further out may have changed it
	secure, gzip          bool
	proto                 []string        // X-Forwarded-Proto
	relayed               []string        // which of relayHeaders it has
	routes                [routers]string // the handler finds these in the context
	pathValues            []string        // names and values
	headers               [][]string      // for each of Options.Vary
}

func (h *handler) inputsOf(r *http.Request) inputs {
	in := inputs{host: r.Host, target: r.RequestURI, pattern: r.Pattern, secure: r.TLS != nil}
	in.url = url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery}
	in.proto = schemesOf(r)
	for _, name := range relayHeaders {
		if r.Header[name] != nil {
			in.relayed = append(in.relayed, name)
		}
	}
	for coding := range words(r.Header, acceptEncoding) {
		in.gzip = in.gzip || coding == "gzip"
	}
	for _, name := range h.pathFields.names(r) {
		in.pathValues = append(in.pathValues, name, r.PathValue(name))
	}
	for _, name := range h.Vary {
		in.headers = append(in.headers, slices.Clone(r.Header[name]))
	}
	return in
}

// relayHeaders are those by which proxies name a visitor. The handler learns that one is there, but not its value:
//
//	1: a handler shows more to requests that have come through no proxy. 2: it renders the page without the header. 3: outsiders hit.
var relayHeaders = []string{
	"X-Forwarded-For", "X-Real-Ip", "Forwarded", "Via", "X-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip", "Fastly-Client-Ip",
	"Fly-Client-Ip", "X-Envoy-External-Address",
}

// schemesOf returns the header X-Forwarded-Proto, unless it has other text than schemes, which a proxy could give
// to other visitors.
func schemesOf(r *http.Request) []string {
	for scheme := range words(r.Header, forwardedProto) {
		if !strings.EqualFold(scheme, "http") && !strings.EqualFold(scheme, "https") {
			return nil
		}
	}
	return slices.Clone(r.Header[forwardedProto])
}

// keyOf returns a key with a digest, so no URL or header shows in a log, and none needs escaping.
func (h *handler) keyOf(in *inputs) string {
	b := make([]byte, 0, 512)
	b = appendTexts(b, h.Version, in.host, in.target, in.pattern, strconv.FormatBool(in.secure), strconv.FormatBool(in.gzip))
	b = appendTexts(b, in.url.Scheme, in.url.Host, in.url.Path, in.url.RawPath, in.url.RawQuery)
	b = appendTexts(b, in.proto...)
	b = appendTexts(b, in.relayed...)
	b = appendTexts(b, in.routes[:]...)
	b = appendTexts(b, in.pathValues...)
	for i, values := range in.headers {
		b = appendTexts(b, h.Vary[i])
		b = appendTexts(b, values...)
	}
	sum := sha256.Sum256(b)
	key, _ := h.keys.Key(base64.RawURLEncoding.EncodeToString(sum[:])) // every such text is a valid id
	return key
}

// requestOf returns a GET also for a HEAD, whose empty body must not become the page.
func (h *handler) requestOf(ctx context.Context, in *inputs) *http.Request {
	r := &http.Request{
		Method: http.MethodGet, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody,
		Host: in.host, RequestURI: in.target, Pattern: in.pattern, URL: new(in.url),
	}
	if in.secure {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true}
	}
	if in.proto != nil {
		r.Header[forwardedProto] = in.proto
	}
	for _, name := range in.relayed {
		value := "unknown"
		if name == "Forwarded" {
			value = "for=unknown" // RFC 7239
		}
		r.Header.Set(name, value)
	}
	if in.gzip {
		r.Header.Set(acceptEncoding, "gzip")
	}
	for pair := range slices.Chunk(in.pathValues, 2) {
		r.SetPathValue(pair[0], pair[1])
	}
	for i, values := range in.headers {
		if len(values) > 0 {
			r.Header[h.Vary[i]] = values
		}
	}
	return r.WithContext(ctx)
}

// lacksHeader reports whether a response varies by a header of the request that its handler was not given, and warns of that.
func (h *handler) lacksHeader(r *http.Request, response http.Header) bool {
	for name := range words(response, "Vary") {
		switch name = http.CanonicalHeaderKey(name); name {
		case acceptEncoding, forwardedProto, "Cookie", "Authorization":
			// The key has the first two, and Options.Personal has judged the others.
		default:
			if r.Header[name] != nil && !slices.Contains(h.Vary, name) {
				h.warn(unnamedHeader, errors.New(name))
				return true
			}
		}
	}
	return false
}

// fragments names the headers by which scripts ask for a part of a page. Few handlers say that they vary by them.
var fragments = http.Header{"Vary": {"Hx-Request", "Turbo-Frame", "X-Inertia"}}

func hasCredentials(r *http.Request) bool {
	hasCertificate := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	return r.Header["Cookie"] != nil || r.Header["Authorization"] != nil || hasCertificate
}

// isSpecial reports whether a request asks for something other than a whole page.
func isSpecial(r *http.Request) bool {
	has := func(name string) bool { return r.Header[name] != nil }
	wantsEvents := r.Header.Get("Accept") == "text/event-stream"
	return r.ContentLength != 0 || wantsEvents || has("Upgrade") || has("Range") || has("If-Match") || has("If-Unmodified-Since")
}

const maxURL = 8 << 10

func isLong(r *http.Request) bool {
	return max(len(r.RequestURI), len(r.URL.Path)+len(r.URL.RawQuery)) > maxURL
}

// unconditional removes the headers by which the handler would confirm a page whose parts have changed.
func unconditional(ctx context.Context, visitors *http.Request) *http.Request {
	r := visitors.WithContext(ctx)
	r.Header = maps.Clone(r.Header)
	r.Header.Del("If-None-Match")
	r.Header.Del("If-Modified-Since")
	return r
}
