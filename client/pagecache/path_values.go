package pagecache

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"sync"
)

// pathFields locates the private fields in which an http.Request has the names of its path values. net/http does not list those
// names, and Request.Pattern is no substitute: some routers leave it empty, use another syntax, or overwrite that of an outer router.
type pathFields struct {
	setValues  []int // in the request: the map of SetPathValue
	pattern    []int // in the request: the pattern that a ServeMux has matched
	segments   []int // in that pattern
	name       []int // in a segment
	isWildcard []int // in a segment
}

// requestPathFields returns nil if this release of Go keeps path values elsewhere.
var requestPathFields = sync.OnceValue(func() *pathFields { return findPathFields(reflect.TypeFor[http.Request]()) })

// findPathFields returns the fields in the type of a request, or nil if they fail the self-test.
func findPathFields(request reflect.Type) *pathFields {
	defer func() { _ = recover() }() // reflection panics if a field is absent, or of another kind
	setValues, _ := request.FieldByName("otherValues")
	pattern, _ := request.FieldByName("pat")
	segments, _ := pattern.Type.Elem().FieldByName("segments")
	name, _ := segments.Type.Elem().FieldByName("s")
	isWildcard, _ := segments.Type.Elem().FieldByName("wild")
	f := &pathFields{setValues.Index, pattern.Index, segments.Index, name.Index, isWildcard.Index}
	if !f.passSelfTest() {
		return nil
	}
	return f
}

// passSelfTest reports whether the fields have exactly the names of a request with both kinds of path values.
func (f *pathFields) passSelfTest() (passed bool) {
	const path = "/{a}/literal/{b...}" // it matches itself, also if GODEBUG has turned wildcards off
	mux := http.NewServeMux()
	mux.HandleFunc(path, func(_ http.ResponseWriter, r *http.Request) {
		r.SetPathValue("c", "set")
		want := slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return r.PathValue(name) == "" })
		passed = slices.Equal(f.names(r), want)
	})
	mux.ServeHTTP(nil, &http.Request{Method: http.MethodGet, URL: &url.URL{Path: path}})
	return passed
}

// names returns the sorted names of all path values of a request.
func (f *pathFields) names(r *http.Request) []string {
	var names []string
	request := reflect.ValueOf(r).Elem()
	for _, name := range request.FieldByIndex(f.setValues).MapKeys() {
		names = append(names, name.String())
	}
	pattern := request.FieldByIndex(f.pattern)
	if !pattern.IsNil() {
		segments := pattern.Elem().FieldByIndex(f.segments)
		for i := range segments.Len() {
			segment := segments.Index(i)
			if segment.FieldByIndex(f.isWildcard).Bool() {
				names = append(names, segment.FieldByIndex(f.name).String())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
