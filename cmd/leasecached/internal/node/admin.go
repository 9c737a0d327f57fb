package node

import (
	"crypto/tls"
	"net/http"
	"net/http/pprof"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin"
)

// adminOptions returns the settings of the admin port and the health port.
func adminOptions(c *config.Config, store *certs.Store) admin.Options {
	o := admin.Options{Login: c.AdminLogin || c.IsExposed(c.Admin), Insecure: c.Insecure}
	if c.AdminProfiles {
		o.Profiles = profiles()
	}
	if c.Admin != server.NoPort {
		o.Admin = admin.Port{Addr: c.Admin, TLS: store.Server(clientAuth(c)), Plaintext: !c.RequiresTLS()}
	}
	if c.Health != server.NoPort {
		o.Health = admin.Port{Addr: c.Health, TLS: store.Server(tls.NoClientCert), Plaintext: !c.RequiresTLS() || c.HealthPlaintext}
	}
	if store != nil {
		o.Certificates = store.Certificates
	}
	if !c.Ephemeral {
		o.DataDir = c.DataDir
	}
	return o
}

// profiles serves Go's profiles. It leaves out pprof.Cmdline, because a command line may have a join token. The daemon imports pprof,
// and not package admin, because the import also adds routes to the default mux of every program that links it.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
