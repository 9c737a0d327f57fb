package middleware

import (
	"net"
	"net/http"
	"strconv"

	"github.com/leasecache/leasecache/client/store"
)

// Limit admits so many requests from each address in a window of the counter. It admits none while the cache is unreachable.
// Behind a proxy, take the address from the header that your proxy sets.
func Limit(requests *store.Counter[string], most uint64, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		address, _, _ := net.SplitHostPort(r.RemoteAddr)
		switch count, left, err := requests.Increment(r.Context(), address, 1); {
		case err != nil:
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		case count > most:
			w.Header().Set("Retry-After", strconv.Itoa(int(left.Seconds())))
			http.Error(w, "too many requests", http.StatusTooManyRequests)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
