package pagecache

import (
	"fmt"
	"net/http"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

func showPathValues(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, "%s,%s,%s", r.PathValue("shop"), r.PathValue("rest"), r.PathValue("user"))
}

// W12: 1 An inner router overwrites the pattern, and sets Ann's id as a path value. 2 Bob asks for the same URL.
func TestSchedule_W12_EachPathValueIsInTheKey(t *testing.T) {
	for _, pattern := range []string{"", "/:user", "/{other}"} {
		page := newShop(t).page(Options{}, showPathValues)
		mux := http.NewServeMux()
		mux.HandleFunc("/{shop}/files/{rest...}", func(w http.ResponseWriter, r *http.Request) {
			r.Pattern = pattern
			r.SetPathValue("user", r.Header.Get("X-User"))
			for i := range 20 { // the order of the map must not change the key
				r.SetPathValue(fmt.Sprint(i), "")
			}
			page.ServeHTTP(w, r)
		})
		for _, user := range []string{"Ann", "Bob"} {
			got := warm(mux, "/toys/files/a/b", "X-User", user)
			require.Equal(t, "hit", got.status)
			require.Equal(t, "toys,a/b,"+user+"[0]", got.body)
		}
	}
}

func TestTheSelfTestNoticesOtherFields(t *testing.T) {
	require.Nil(t, findPathFields(reflect.TypeFor[http.Response]()))

	fields := *requestPathFields()
	require.True(t, fields.passSelfTest())
	otherMap, _ := reflect.TypeFor[http.Request]().FieldByName("Header")
	fields.setValues = otherMap.Index
	require.False(t, fields.passSelfTest())
}

func TestPagesAreUncachedAfterAFailedSelfTest(t *testing.T) {
	s := newShop(t)
	page := s.page(Options{}, showPathValues)
	page.(*handler).pathFields = nil
	mux := http.NewServeMux()
	mux.Handle("/{shop}", page)
	got := warm(mux, "/toys")
	require.Equal(t, "fwd=bypass; detail=setup", got.status)
	require.Equal(t, "toys,,[0]", got.body)
	s.warnsOnce("release of Go")
}
