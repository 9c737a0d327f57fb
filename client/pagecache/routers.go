package pagecache

import (
	"fmt"
	"net/http"
	"reflect"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// The routers whose path values in the context go into a page's key. Merely allowing those values would not be enough:
//
//	1: a layer further out adds Ann's id to the path values of /me. 2: Bob asks for /me.
//
// This package imports no router, so it learns their context keys when a handler first looks them up.
const (
	chi = iota
	gorilla
	routers
)

// routerOf recognizes the context key of a router's path values.
func routerOf(key any) (router int, ok bool) {
	switch typeinfo.PackageOf(key) {
	case "github.com/go-chi/chi/v5", "github.com/go-chi/chi":
		return chi, fmt.Sprint(key) == "chi context value RouteContext"
	case "github.com/gorilla/mux":
		return gorilla, reflect.ValueOf(key).IsZero()
	}
	return 0, false
}

// unknownRoute stands for a value that this package cannot describe completely, as from a later version of its router.
const unknownRoute = "?"

// describeRoute returns all that a router's value tells a handler about the request. A HEAD has the description of a GET.
func describeRoute(value any, isHead bool) string {
	switch vars := value.(type) {
	case nil:
		return "none" // which differs from a router that is not yet known
	case map[string]string:
		return fmt.Sprintf("%q", vars)
	}
	route := reflect.Indirect(reflect.ValueOf(value))
	if route.Kind() != reflect.Struct {
		return unknownRoute
	}
	var text []byte
	for field, content := range route.Fields() {
		switch field.Name {
		case "RouteMethod", "RoutePath", "URLParams", "RoutePatterns":
			if isHead && field.Name == "RouteMethod" && content.String() == http.MethodHead {
				content = reflect.ValueOf(http.MethodGet)
			}
			text = fmt.Appendf(text, "%q", content)
		case "Routes", "parentCtx", "routeParams", "routePattern", "methodsAllowed", "methodNotAllowed": // chi's own state
		default:
			return unknownRoute
		}
	}
	return string(text)
}

// foundRoute is a router's value, as it was when the handler first looked it up.
type foundRoute struct {
	value       any
	description string
}

// routes describes the values of the routers that the handler is known to use.
func (c *watched) routes() (all [routers]string) {
	for router := range all {
		if found := c.foundRoutes[router].Load(); found != nil {
			all[router] = found.description
		} else if key := c.lookups.routerKeys[router].Load(); key != nil {
			all[router] = describeRoute(c.Context.Value(*key), c.isHead)
		}
	}
	return all
}

func (c *watched) noteRoute(router int, key, value any) {
	if c.foundRoutes[router].Load() == nil {
		c.lookups.routerKeys[router].CompareAndSwap(nil, &key)
		c.foundRoutes[router].CompareAndSwap(nil, &foundRoute{value, describeRoute(value, c.isHead)})
	}
}

// unkeyedRoutes runs after the handler. It returns the routers' values that no key can stand for, because they are unknown or have
// changed:
//
//	1: a wrapped subrouter blocks some addresses. 2: its pages begin to hit. 3: its guard no longer runs.
func (c *watched) unkeyedRoutes() (values []any) {
	for router := range c.foundRoutes {
		found := c.foundRoutes[router].Load()
		if found != nil && (found.description == unknownRoute || found.description != describeRoute(found.value, c.isHead)) {
			values = append(values, found.value)
		}
	}
	return values
}
