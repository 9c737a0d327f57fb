package pagecache

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/internal/reserved"
)

// page is a response that any visitor may get, and a local.Value. Nobody changes it.
type page struct {
	etag   string
	status int
	header http.Header
	body   []byte
	size   int
}

func (p *page) Size() int { return p.size }

// Stored returns nothing, because CheckFreshness compares no pages.
func (p *page) Stored() (uint32, string) { return 0, "" }

// encode returns lists of texts: the ETag; the status; each header with its values; an empty list. The body follows.
//
// The ETag is a digest of the rest, so all instances and releases that render the same bytes confirm each other's pages.
// Last-Modified is left out, because a proxy would confirm a changed page by it.
func encode(status int, header http.Header, body []byte) []byte {
	rest := appendTexts(nil, strconv.Itoa(status))
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if name != "Date" && name != "Last-Modified" {
			rest = appendTexts(rest, append([]string{name}, header[name]...)...)
		}
	}
	rest = appendTexts(rest)
	rest = append(rest, body...)
	sum := sha256.Sum256(rest)
	etag := `"` + base64.RawURLEncoding.EncodeToString(sum[:18]) + `"`
	return append(appendTexts(nil, etag), rest...)
}

func isCachedStatus(status int) bool { return status == http.StatusOK || status == http.StatusNotFound }

var errNoPage = errors.New("the value is no page")

func decode(v base.Value) (*page, error) {
	const headerBytes = 1 << 10
	_, _, b := reserved.SplitParts(v.Flags, v.Data)
	etag, b := cutTexts(b)
	status, b := cutTexts(b)
	if len(etag) != 1 || len(status) != 1 {
		return nil, errNoPage
	}
	p := &page{etag: etag[0], header: http.Header{}, size: len(v.Data) + headerBytes}
	p.status, _ = strconv.Atoi(status[0]) // 0 is refused next
	for isCachedStatus(p.status) && b != nil {
		var field []string
		field, b = cutTexts(b)
		if len(field) > 0 {
			p.header[field[0]] = field[1:]
		} else if b != nil {
			p.body = b
			return p, nil
		}
	}
	return nil, errNoPage
}

// appendTexts appends a list. Each text has its length plus one before it, and a zero ends the list.
func appendTexts(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = binary.AppendUvarint(b, uint64(len(text))+1)
		b = append(b, text...)
	}
	return append(b, 0)
}

// cutTexts undoes appendTexts. The rest is nil if the list is damaged.
func cutTexts(b []byte) (texts []string, rest []byte) {
	for {
		n, size := binary.Uvarint(b)
		switch {
		case size <= 0 || n > uint64(len(b)-size)+1:
			return nil, nil
		case n == 0:
			return texts, b[size:]
		}
		end := size + int(n) - 1
		texts = append(texts, string(b[size:end]))
		b = b[end:]
	}
}
