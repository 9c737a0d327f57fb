package admin

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/leasecache/leasecache/server/admin/api"
)

var errCursor = badRequest("this cluster did not return that cursor: start again without it")

// limitOf returns the parameter limit.
func limitOf(r *http.Request, usual, most int) (int, error) {
	text := r.URL.Query().Get("limit")
	if text == "" {
		return usual, nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 || limit > most {
		return 0, badRequest("limit must be a number from 1 to %d", most)
	}
	return limit, nil
}

// keyOf returns the parameter key or key64.
func keyOf(q url.Values) ([]byte, error) {
	key, err := api.Name{Key: q.Get("key"), Key64: q.Get("key64")}.Bytes()
	if err != nil {
		return nil, badRequest("%v", err)
	}
	return key, checkKey(key)
}

// prefixOf returns the parameter prefix. It rejects a key beside it, so that the rights for one cannot open the other.
func prefixOf(q url.Values) ([]byte, error) {
	switch {
	case q.Has("key") || q.Has("key64"):
		return nil, badRequest("a request for a prefix cannot have a key")
	case len(q.Get("prefix")) > maxKey:
		return nil, badRequest("a prefix has at most %d bytes", maxKey)
	}
	return []byte(q.Get("prefix")), nil
}
