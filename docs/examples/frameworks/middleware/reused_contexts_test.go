package middleware

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

// A replier answers a request for /{tenant}/{page}/{patience}.
type replier func(ctx context.Context, tenant, page, patience string) string

// reusingRouters return their URL. Each gives the memory behind a request's context to the next request.
var reusingRouters = map[string]struct {
	serve    func(*testing.T, replier) string
	tenantOf func(context.Context) string
}{
	"chi":   {serveChi, func(ctx context.Context) string { return chi.URLParamFromCtx(ctx, "tenant") }},
	"Fiber": {serveFiber, func(ctx context.Context) string { return fmt.Sprint(ctx.Value("tenant")) }},
}

func serveChi(t *testing.T, reply replier) string {
	router := chi.NewRouter()
	router.Get("/{tenant}/{page}/{patience}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, reply(r.Context(), r.PathValue("tenant"), r.PathValue("page"), r.PathValue("patience")))
	})
	server := httptest.NewServer(router)
	t.Cleanup(server.Close)
	return server.URL
}

func serveFiber(t *testing.T, reply replier) string {
	app := fiber.New(fiber.Config{DisableStartupMessage: true})
	app.Get("/:tenant/:page/:patience", func(c *fiber.Ctx) error {
		c.Locals("tenant", c.Params("tenant"))
		return c.SendString(reply(c.Context(), c.Params("tenant"), c.Params("page"), c.Params("patience")))
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go app.Listener(listener)
	t.Cleanup(func() { require.NoError(t, app.Shutdown()) })
	return "http://" + listener.Addr().String()
}

// The loader takes its tenant from the context, as a hook of a pool does. Some requests leave during a load that others share.
func TestNoRowIsLoadedWithTheNextRequestsContext(t *testing.T) {
	type page struct{ Tenant, Name string }
	for name, router := range reusingRouters {
		t.Run(name, func(t *testing.T) {
			server := clienttest.Start(t)
			server.SetFaults(clienttest.Faults{Delay: 5 * time.Millisecond}) // so the requests for a page come before its load
			var loading sync.RWMutex                                         // no handler returns between a loader's two looks at its context
			owners := cache.New(server.Client(client.Options{}), "owner", func(ctx context.Context, _ page) (string, error) {
				time.Sleep(80 * time.Millisecond)
				loading.RLock()
				defer loading.RUnlock()
				if err := ctx.Err(); err != nil {
					return "", err
				}
				return router.tenantOf(ctx), nil
			})
			url := router.serve(t, func(ctx context.Context, tenant, name, patience string) string {
				limit, _ := time.ParseDuration(patience)
				ctx, cancel := context.WithTimeout(ctx, limit)
				defer cancel()
				owner, err := owners.Get(ctx, page{tenant, name})
				loading.Lock()
				defer loading.Unlock()
				if err != nil {
					return "late"
				}
				return owner
			})
			var visitors sync.WaitGroup
			var served atomic.Int64
			visit := func(tenant string, page int, patience string) {
				reply, err := http.Get(fmt.Sprintf("%s/%s/%d/%s", url, tenant, page, patience))
				if !assert.NoError(t, err) {
					return
				}
				defer reply.Body.Close()
				if owner, _ := io.ReadAll(reply.Body); string(owner) != "late" && assert.Equal(t, tenant, string(owner)) {
					served.Add(1)
				}
			}
			const pages = 20
			for page := range pages {
				tenant := []string{"acme", "globex"}[page%2]
				for _, patience := range []string{"30ms", "30ms", "1m"} {
					visitors.Go(func() { visit(tenant, page, patience) })
				}
				time.Sleep(15 * time.Millisecond)
			}
			visitors.Wait()
			require.GreaterOrEqual(t, served.Load(), int64(pages))
		})
	}
}
