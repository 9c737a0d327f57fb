package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/pagecache"
)

// The figures of package pagecache.
const (
	pageHits        = "pages: hits"
	pagesConfirmed  = "pages: replies with 304"
	connectorsPages = "cached queries: hits of pages"
)

// site has a page for each row, whose body is the row's value.
func (a *app) site(name string, read func(context.Context, *row) ([]byte, error)) http.Handler {
	return pagecache.Handler(a.client, name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.ParseInt(r.URL.RawQuery, 10, 64) // a browser has written it
		value, err := read(r.Context(), a.run.table.byID[id])
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = w.Write(value) // into memory
	}), pagecache.Options{})
}

// browser keeps the last page of each row, and shows it again after a 304.
type browser map[*row]*httptest.ResponseRecorder

var visits atomic.Int64

// visit reports whether the page was a hit.
func (b browser) visit(r *run, site http.Handler, rd read) bool {
	path := "/"
	if n := visits.Add(1); n%8 == 0 { // the first request of a URL takes another way
		path += strconv.FormatInt(n, 10)
	}
	request := httptest.NewRequestWithContext(r.ctx, http.MethodGet, path+"?"+strconv.FormatInt(rd.row.id, 10), nil)
	if kept := b[rd.row]; kept != nil {
		request.Header["If-None-Match"] = kept.Header()["Etag"]
	}
	reply := httptest.NewRecorder()
	site.ServeHTTP(reply, request)
	switch reply.Code {
	case http.StatusOK:
		b[rd.row] = reply
	case http.StatusNotModified:
		r.figures.add(pagesConfirmed, 1)
	default:
		r.figures.add("errors: a page", 1)
		return false
	}
	r.check(rd, b[rd.row].Body.Bytes(), "a cached page")
	return strings.HasSuffix(reply.Header().Get("Cache-Status"), "hit")
}

// visitor reads the rows of all kinds of writers through pages. It has few rows of each, so that their pages are stored.
func visitor(r *run, rng *rand.Rand) func() {
	b := make(browser)
	return func() {
		rows := pick(rng, r.intent, r.lease, r.followed, r.followedByTag).rows
		row := pick(rng, pick(rng, rows[:8], rows[len(rows)-8:])...)
		if b.visit(r, pick(rng, r.apps...).web, beginRead(row)) {
			r.figures.add(pageHits, 1)
		}
	}
}
