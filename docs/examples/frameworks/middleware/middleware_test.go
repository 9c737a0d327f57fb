package middleware

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alexedwards/scs/v2"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
)

func visit(site http.Handler, path string, cookies ...*http.Cookie) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
	for _, cookie := range cookies {
		request.AddCookie(cookie)
	}
	site.ServeHTTP(response, request)
	return response
}

func TestASessionEndsByLogoutOrExpiry(t *testing.T) {
	server, manager := clienttest.Start(t), scs.New()
	manager.Store = NewSessions(server.Client(client.Options{}))
	site := manager.LoadAndSave(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/login":
			require.NoError(t, manager.RenewToken(r.Context()))
			manager.Put(r.Context(), "user", 7)
		case "/logout":
			require.NoError(t, manager.Destroy(r.Context()))
		}
		fmt.Fprint(w, manager.GetInt(r.Context(), "user"))
	}))
	phone, laptop := visit(site, "/login").Result().Cookies(), visit(site, "/login").Result().Cookies()
	visit(site, "/logout")
	visit(site, "/logout", phone...)
	require.Equal(t, "0", visit(site, "/", phone...).Body.String())
	require.Equal(t, "7", visit(site, "/", laptop...).Body.String())
	require.Equal(t, "0", visit(site, "/", &http.Cookie{Name: "session", Value: strings.Repeat("x", 999)}).Body.String())
	server.Advance(manager.Lifetime + time.Second)
	require.Equal(t, "0", visit(site, "/", laptop...).Body.String())
}

func TestLimit(t *testing.T) {
	server := clienttest.Start(t)
	site := Limit(store.NewCounter[string](server.Client(client.Options{}), "requests", time.Hour), 2, http.NotFoundHandler())
	for range 2 {
		for _, want := range []int{http.StatusNotFound, http.StatusNotFound, http.StatusTooManyRequests} {
			require.Equal(t, want, visit(site, "/").Code)
		}
		seconds, err := strconv.Atoi(visit(site, "/").Header().Get("Retry-After"))
		require.NoError(t, err)
		server.Advance(time.Duration(seconds+1) * time.Second)
	}
}
