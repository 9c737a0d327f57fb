package admin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard/control"
)

func TestUserCommands(t *testing.T) {
	n := start(t)
	f := &fakeCluster{users: control.Users{Document: `{"files":{"gone":[{"name":"Ym9i"}]}}`}} // bob
	n.admin.cluster = f
	try := func(fields, refusal string) {
		var e api.Error
		status := n.call("POST", api.PathUsers, `{"action":`+fields+`}`, &e)
		require.Equal(t, refusal == "", status == http.StatusOK, "%s: %s", fields, e.Error)
		require.Contains(t, e.Error, refusal)
	}
	try(`"add","name":"a:b","allow":["read"]`, "not a valid user name")
	try(`"add","name":"ann"`, "give ann rights")
	try(`"add","name":"ann","allow":["read"],"secret":"short"`, "12 to 1024 bytes")
	try(`"set","name":"ann","allow":["read"]`, "no user")
	try(`"add","name":"ann","allow":["read"]`, "")
	try(`"add","name":"ann","allow":["read"]`, "exists")
	try(`"set","name":"ann","allow":["write=a:","fence"]`, "")
	try(`"rotate","name":"ann"`, "")
	try(`"rotate","name":"ann"`, "has two secrets")
	try(`"rotate","name":"ann","force":true`, "")
	try(`"remove","name":"bob"`, "")
	require.Equal(t, api.Users{LoginRequired: true, Users: []api.User{{Name: "ann", Allow: []string{"write=a:", "fence"}, Secrets: 2}}}, get[api.Users](n, api.PathUsers))
	try(`"remove","name":"ann"`, "the last user")
	try(`"remove","name":"ann","force":true`, "")
	require.Equal(t, api.Users{Users: []api.User{}}, get[api.Users](n, api.PathUsers))
	f.users.Document = `{"files":{"n1":[{"name":"Ym9i"}]}}`
	try(`"remove","name":"bob"`, "--auth-file of n1")
}

func TestTenantSeesOnlyItsOwnTagsOfAValue(t *testing.T) {
	n := start(t)
	require.Equal(t, "HD", n.do(fmt.Sprintf("ls a:1 1 L%d Gb:theirs Ga:own\nx\n", token(t, n.do("lg a:1\n")))))
	secret, hash := access.NewSecret()
	users, err := access.Edit("", func(d *access.Document) error {
		for name, prefix := range map[string]string{"tenant": "a:", "root": ""} {
			d.Users[name] = access.User{Grants: access.Grants{{Rights: access.Administer, Prefix: prefix}}, Secrets: []access.Hash{hash}}
		}
		return nil
	})
	require.NoError(t, err)
	n.srv.Users().Follow(1, users, true)
	n.admin.login = true
	for path := range keyRoutes {
		if slices.Contains([]string{api.PathKeys, api.PathInvalidate, api.PathFlush, api.PathProofs, api.PathHarms}, path) { // they show no tags
			continue
		}
		for _, user := range []string{"tenant", "root"} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path+"?key64=YTox&offset=0", nil)
			r.SetBasicAuth(user, secret)
			n.admin.admin.http.Handler.ServeHTTP(w, r)
			require.Contains(t, w.Body.String(), "a:own", path)
			require.Equal(t, user == "root", strings.Contains(w.Body.String(), "b:theirs"), "%s for %s", path, user)
		}
	}
	for _, path := range []string{api.PathLeases, api.PathIntents, api.PathDoubts} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path+"?prefix=a:&node=n2", nil)
		r.SetBasicAuth("tenant", secret)
		n.admin.admin.http.Handler.ServeHTTP(w, r)
		require.Equal(t, 403, w.Code, "a relayed list needs the right to all keys, as any other")
		require.Contains(t, w.Body.String(), "needs it for all keys")
	}
}

func TestPagesOfOtherSitesCannotReadTheLoopbackPort(t *testing.T) {
	n := start(t)
	status := func(host, agent string, headers ...string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+host+api.PathStatus, nil)
		r.Header.Set("User-Agent", agent)
		for _, name := range headers {
			r.Header.Set(name, "")
		}
		n.admin.admin.http.Handler.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, 403, status("site.example:11212", "Mozilla/5.0"))
	require.Equal(t, 403, status("site.example:11212", "curl/8", "Accept-Language"), "a page may choose its User-Agent")
	require.Equal(t, 403, status("site.example:11212", "curl/8", "Origin"))
	require.Equal(t, 200, status("site.example:11212", "curl/8"))
	require.Equal(t, 200, status("localhost:11212", "Mozilla/5.0"))
	require.Equal(t, 200, status("[::1]:11212", "Mozilla/5.0"))
	n.admin.insecure = true
	require.Equal(t, 200, status("site.example:11212", "Mozilla/5.0"))
}
