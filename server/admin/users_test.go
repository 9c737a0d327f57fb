package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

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
	try(`"add","name":"a:b","allow":["read"]`, "not a user's name")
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

func TestPagesOfOtherSitesCannotReadTheLoopbackPort(t *testing.T) {
	n := start(t)
	status := func(host, agent string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+host+api.PathStatus, nil)
		r.Header.Set("User-Agent", agent)
		n.admin.admin.http.Handler.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, 403, status("site.example:11212", "Mozilla/5.0"))
	require.Equal(t, 200, status("site.example:11212", "curl/8"))
	require.Equal(t, 200, status("localhost:11212", "Mozilla/5.0"))
	require.Equal(t, 200, status("[::1]:11212", "Mozilla/5.0"))
	n.admin.insecure = true
	require.Equal(t, 200, status("site.example:11212", "Mozilla/5.0"))
}
