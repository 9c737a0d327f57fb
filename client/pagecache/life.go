package pagecache

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// lifeOf returns how long a page with the handler's header is kept. It varies, so that pages do not end together.
func (h *handler) lifeOf(header http.Header) time.Duration {
	life := h.TTL
	if age, limited := maxAge(header); limited {
		life = min(life, age)
	}
	if int64(life) < h.shortest.Load() { // a page that loses this race is rendered again, and returns here
		h.shortest.Store(int64(life))
	}
	return life - rand.N(life/10+1)
}

// refreshTime returns how long before its end a page is rendered again. A tenth of the TTL could be more than a page's whole life.
func (h *handler) refreshTime() time.Duration {
	return time.Duration(h.shortest.Load() / 10).Truncate(time.Second)
}

// maxAge returns s-maxage, or else max-age. An age of 0 only asks browsers to revalidate.
func maxAge(header http.Header) (_ time.Duration, limited bool) {
	for _, directive := range []string{"s-maxage", "max-age"} {
		for word := range words(header, cacheControl) {
			name, value, _ := strings.Cut(word, "=")
			seconds, _ := strconv.ParseInt(strings.Trim(value, `"`), 10, 32) // 0 for no number, and the limit for a large one
			if strings.EqualFold(name, directive) && seconds > 0 {
				return time.Duration(seconds) * time.Second, true
			}
		}
	}
	return 0, false
}
