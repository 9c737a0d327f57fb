package admin

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/admin/api"
)

// audited reports whether a request changes something, reads keys or takes a profile. Of a watch, which polls, only the beginning counts.
func audited(r *http.Request) bool {
	if cursor := r.URL.Query().Get("cursor"); r.URL.Path == api.PathEvents {
		return cursor == "" || cursor == api.CursorNow
	}
	if slices.Contains([]string{api.PathProofs, api.PathHarms, api.PathSigns}, r.URL.Path) { // followers and watchers send these all the time
		return false
	}
	return keyRoutes[r.URL.Path] != nil || r.Method != http.MethodGet || strings.HasPrefix(r.URL.Path, pathProfiles)
}

// changesCluster reports whether a request changes more than some keys, and is not one that programs send all the time.
func changesCluster(r *http.Request) bool {
	return r.Method == http.MethodPost && !slices.Contains([]string{api.PathInvalidate, api.PathFence, api.PathVerified}, r.URL.Path)
}

// Each part of a record has its own limit, so that a long one does not push out the others.
const (
	maxAuditedText = 1024
	maxAuditedBody = 8 * maxAuditedText
)

// auditedBody returns the beginning of each field of a request's JSON, without a secret.
func auditedBody(body []byte) string {
	var fields map[string]json.RawMessage
	if json.NewDecoder(bytes.NewReader(body)).Decode(&fields) != nil {
		return ""
	}
	for name, value := range fields {
		if strings.EqualFold(name, "secret") || strings.EqualFold(name, "password") { // the second is a likely mistake
			fields[name] = json.RawMessage(`"hidden"`)
		} else if compact, _ := json.Marshal(value); len(compact) > maxAuditedText {
			fields[name], _ = json.Marshal(shortened(string(compact), maxAuditedText))
		}
	}
	text, _ := json.Marshal(fields) // it was JSON
	return shortened(string(text), maxAuditedBody)
}

// auditedNames returns the first names, and the number of the others.
func auditedNames(names []api.Name) string {
	var text []byte
	for i, name := range names {
		if len(text) > maxAuditedText {
			return fmt.Sprintf("%sand %d more", text, len(names)-i)
		}
		key, _ := name.Bytes() // the route rejects a malformed one
		text = fmt.Appendf(text, "%s ", shortened(string(key), maxKey))
	}
	return strings.TrimSuffix(string(text), " ")
}

func shortened(text string, longest int) string {
	if len(text) > longest {
		return text[:longest] + "..."
	}
	return text
}

// auditHandshakes records the failed TLS handshakes of a port. Call it before serve.
func (p *openPort) auditHandshakes(audit *access.Audit) {
	if p == nil {
		return
	}
	p.http.ConnState = func(nc net.Conn, state http.ConnState) {
		tc, ok := nc.(*tls.Conn)
		if !ok || state != http.StateClosed {
			return
		}
		// Handshake returns its first result. Health checks and browsers open connections that they never use.
		var network *net.OpError
		if err := tc.Handshake(); err != nil && !errors.Is(err, io.EOF) && !errors.As(err, &network) {
			audit.Refusal("connection closed", "", nc.RemoteAddr().String(), "reason", "the TLS handshake of the admin port failed", "error", shortened(err.Error(), maxAuditedText))
		}
	}
}

// statusWriter reports the status of a reply before the client gets it.
type statusWriter struct {
	http.ResponseWriter
	record func(status int) // nil after the call
}

func (w *statusWriter) WriteHeader(status int) {
	if w.record != nil {
		w.record(status)
		w.record = nil
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(b []byte) (int, error) {
	if w.record != nil {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
