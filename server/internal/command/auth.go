package command

import (
	"context"
	"crypto/tls"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/transport"
)

// authState is what a connection knows about its client. It is zero for the requests of another node, which has checked
// them.
type authState struct {
	client     *clientConn
	table      *access.Table    // by which the fields below were decided
	user       *access.Identity // nil without a login
	login      *protocol.Login  // nil after the login, or if the client needs none
	pending    *pendingLogin
	failures   int
	restricted bool // each request must be checked: see auth_rights.go
	certified  bool // a certificate has identified the client, and no request has arrived yet
}

// pendingLogin is a login that another goroutine decides, while the connection pauses.
type pendingLogin struct {
	user   *access.Identity
	early  bool               // it began before the node knew the cluster's users
	cancel context.CancelFunc // ends its wait for a slow hash
	done   atomic.Bool
}

// maxFailedLogins is the number of wrong passwords after which a connection is closed.
const maxFailedLogins = 10

func (c *clientConn) beginAuth() {
	c.auth = authState{client: c, table: c.node.Users.Table()}
	c.auth.setUser(nil)
}

func (a *authState) setUser(user *access.Identity) {
	a.user, a.certified = user, a.certified && user != nil
	if user != nil || !a.table.Required() {
		a.login = nil
	} else if a.login == nil {
		a.login = new(protocol.Login)
	}
	a.restricted = a.certified || a.table.Lags() || user != nil && user.Grants.On(nil)&access.Administer == 0
	a.client.identify()
}

// waits reports whether the connection pauses for a login.
func (a *authState) waits() bool { return a.pending != nil && !a.pending.done.Load() }

func (a *authState) from() string {
	if a.client.remote == nil || a.client.remote.Network() == "unix" {
		return "unix"
	}
	return a.client.remote.String()
}

// userName returns the name of the client's user, or "".
func (e *executor) userName() string {
	if e.auth.user == nil {
		return ""
	}
	return e.auth.user.Name
}

func (c *clientConn) LoggedIn() bool { return c.auth.login == nil }

// Secured logs the client in by its certificate, if that names a user.
func (c *clientConn) Secured(state tls.ConnectionState) {
	c.beginAuth()
	name, role := certs.Identity(state)
	var user *access.Identity
	switch role {
	case certs.RoleAdmin:
		user = access.Administrator(name)
	case certs.RoleClient:
		user = c.auth.table.Certified(name)
	}
	if len(state.VerifiedChains) > 0 && role != certs.RoleNode {
		leaf := state.VerifiedChains[0][0]
		c.certificate = c.node.Stats.Certificates.Open(leaf.Subject.CommonName, leaf.NotAfter)
	}
	c.auth.certified = user != nil
	c.auth.setUser(user)
}

// followUsers applies a change of the users to an open connection. It returns false if the client has lost its login, or
// needs one now. The connection must then be closed, because clients log in only when they connect.
func (e *executor) followUsers() bool {
	a, t := &e.auth, e.node.Users.Table()
	if a.table == t || a.table == nil {
		return true
	}
	was, name, user := a.login, e.userName(), a.user
	a.table = t
	if user != nil {
		user = t.Renew(user)
	}
	a.setUser(user)
	switch {
	case was == nil && a.login != nil:
		e.node.Users.Audit.Refusal("connection closed", name, a.from(), "reason", "the users have changed")
		return false
	case was != nil && a.login == nil:
		return false // it may be inside a login, whose rest is no command
	}
	return true
}

// logIn executes the login attempts at the beginning of buf, up to the first valid one.
func (e *executor) logIn(buf []byte) (used int, state transport.State) {
	a := &e.auth
	if a.waits() {
		return 0, transport.Blocked
	}
	if p := a.pending; p != nil {
		a.pending = nil
		e.endLogin(p.user, p.early)
		if a.failures == maxFailedLogins {
			e.refuse(protocol.CloseNoLogin)
			return 0, transport.Close
		}
	}
	for a.login != nil {
		n, status := a.login.Next(buf[used:])
		used += n
		switch status {
		case protocol.NeedMore:
			return used, transport.ReadMore
		case protocol.Close:
			e.node.Users.Audit.Refusal("connection closed", "", a.from(), "reason", "no login")
			e.refuse(a.login.Reason)
			return used, transport.Close
		case protocol.Bad:
			e.node.Users.Audit.Refusal("access denied", "", a.from(), "reason", "no login")
			e.out = protocol.AppendError(e.out, a.login.Err)
		case protocol.Ready:
			if !e.beginLogin(access.Attempt{From: a.from(), Name: string(a.login.User), Secret: string(a.login.Password)}) {
				return used, transport.Blocked
			}
		}
	}
	return used, transport.ReadMore
}

// beginLogin checks a login, in the background if that is slow. It returns false if the connection must pause for the result.
func (e *executor) beginLogin(attempt access.Attempt) bool {
	node := e.node
	if user := node.Users.Recognize(attempt); user != nil {
		node.Stats.Logins.Add(1)
		e.endLogin(user, false)
		return true
	}
	ctx, cancel := context.WithCancel(node.Context)
	p := &pendingLogin{early: node.Users.Table().Lags(), cancel: cancel}
	e.auth.pending = p
	node.background.Go(func() {
		defer cancel()
		p.user = node.Users.LogIn(ctx, attempt)
		node.Stats.Logins.Add(1)
		if p.user == nil {
			node.Stats.FailedLogins.Add(1)
		}
		p.done.Store(true)
		e.conn.Queue.Notify()
	})
	return false
}

// abandonLogin cancels the pending login of a closed connection, so that no more logins wait than there are connections.
func (a *authState) abandonLogin() {
	if a.pending != nil {
		a.pending.cancel()
	}
}

func (e *executor) endLogin(user *access.Identity, early bool) {
	t := e.node.Users.Table()
	if user != nil {
		user = t.Renew(user) // it may have been removed during the hash
	}
	if user == nil {
		e.auth.failures++
		if early { // the secret may be right, and clients do not retry a wrong one
			e.out = appendFailure(e.out, owner.ErrNoSession)
		} else {
			e.out = protocol.AppendClientError(e.out, "authentication failure")
		}
		return
	}
	e.auth.table = t
	e.auth.setUser(user)
	e.out = append(e.out, protocol.LineStored...)
}

// loginKey is the key of the set by which the Go client logs in.
const loginKey = "auth"

// logsInAgain reports whether the first request of a client with a certificate is a login. That then replaces the
// certificate's user; as a plain set it would store the password.
func (a *authState) logsInAgain(req *protocol.Request) bool {
	a.certified = false
	if req.Verb == protocol.VerbSet && string(req.Key) == loginKey {
		a.user = nil
	}
	a.setUser(a.user)
	return a.login != nil
}

// identify sets the origin of the client's requests.
func (e *executor) identify() {
	e.owner.By = forward.EncodeOrigin(forward.Origin{Client: e.auth.from(), User: e.userName()})
	e.conn.SetOrigin(e.owner.By)
}
