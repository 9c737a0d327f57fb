package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard/control"
)

func (s *Server) users(*http.Request) (any, error) {
	if s.cluster == nil {
		return nil, noClusterError()
	}
	t := s.srv.Users().Table()
	out := api.Users{LoginRequired: t.Required(), Users: []api.User{}}
	for name, u := range t.Users {
		shown := api.User{Name: name, Secrets: int64(len(u.Secrets))}
		for _, g := range u.Grants {
			shown.Allow = append(shown.Allow, g.String())
		}
		out.Users = append(out.Users, shown)
	}
	for node, users := range t.Files {
		for _, u := range users {
			out.Users = append(out.Users, api.User{Name: string(u.Name), Allow: []string{access.Administer.String()}, Secrets: 1, FileOf: node})
		}
	}
	slices.SortFunc(out.Users, func(a, b api.User) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.FileOf, b.FileOf)) })
	return out, nil
}

func (s *Server) changeUser(r *http.Request) (any, error) {
	var c userChange
	if err := decodeBody(r, &c.UserRequest); err != nil {
		return nil, err
	}
	if s.cluster == nil {
		return nil, noClusterError()
	}
	if err := c.prepare(); err != nil {
		return nil, badRequest("%v", err)
	}
	wasOpen := !s.srv.Users().Table().Required()
	ctx, cancel := context.WithTimeout(r.Context(), agreementTimeout)
	defer cancel()
	agreed, err := s.cluster.ChangeUsers(ctx, func(text string, members []string) (string, error) {
		return access.Edit(text, func(d *access.Document) error { return c.apply(d, members) })
	})
	if err != nil {
		return nil, agreementError(err)
	}
	s.srv.Users().Follow(agreed.Changes, agreed.Document, false)
	done := api.UserDone{Done: api.Done{OK: true}, Secret: c.generated}
	if wasOpen {
		done.Says = "from now on all clients must log in"
		if s.needsLogin() && !s.login {
			done.Says += ", and so must leasectl" + s.token.advice(r)
		}
	}
	return done, nil
}

// userChange is a request with what is computed once, before the nodes agree.
type userChange struct {
	api.UserRequest
	grants    access.Grants
	secrets   []access.Hash // none or one
	generated string
}

func (c *userChange) prepare() (err error) {
	if !slices.Contains([]string{api.UserAdd, api.UserSet, api.UserRotate, api.UserRetire, api.UserRemove}, c.Action) {
		return fmt.Errorf("%q is not an action: use add, set, rotate, retire or remove", c.Action)
	}
	if c.Action != api.UserRemove {
		if err := access.CheckName(c.Name); err != nil {
			return err
		}
	}
	if (c.Action == api.UserAdd || c.Action == api.UserSet) && len(c.Allow) == 0 {
		return fmt.Errorf("give %s rights, such as read,write,invalidate,intend=PREFIX", c.Name)
	}
	c.grants = make(access.Grants, len(c.Allow))
	for i, text := range c.Allow {
		if err := c.grants[i].UnmarshalText([]byte(text)); err != nil {
			return err
		}
	}
	if c.Action == api.UserRotate || c.Action == api.UserAdd && !c.NoSecret {
		c.secrets = make([]access.Hash, 1)
		if c.Secret == "" {
			c.generated, c.secrets[0] = access.NewSecret()
		} else {
			c.secrets[0], err = access.HashSecret(c.Secret)
		}
	}
	return err
}

func refusef(format string, args ...any) error {
	return &control.Refusal{Text: fmt.Sprintf(format, args...)}
}

func (c *userChange) apply(d *access.Document, members []string) error {
	u, exists := d.Users[c.Name]
	switch {
	case c.Action == api.UserRemove:
		return c.remove(d, members)
	case c.Action == api.UserAdd && exists:
		return refusef("user %s exists: `leasectl user set` changes its rights, `leasectl user rotate` its secret", c.Name)
	case c.Action == api.UserAdd:
		u = access.User{Grants: c.grants, Secrets: c.secrets}
	case !exists:
		return c.unknown()
	case c.Action == api.UserSet:
		u.Grants = c.grants
	case c.Action == api.UserRetire:
		u.Secrets = u.Secrets[:min(len(u.Secrets), 1)]
	case len(u.Secrets) > 1:
		// The last rotation is not complete, or its reply was lost: clients still have the oldest secret.
		u.Secrets = slices.Concat(c.secrets, u.Secrets[1:])
		if !c.Force {
			return refusef("%[1]s has two secrets: `leasectl user retire %[1]s` revokes the older one, and --force replaces the newer one", c.Name)
		}
	default:
		u.Secrets = slices.Concat(c.secrets, u.Secrets)
	}
	d.Users[c.Name] = u
	return nil
}

func (c *userChange) unknown() error {
	return refusef("there is no user %q: `leasectl user list` has their names", c.Name)
}

// remove removes a user. It also removes the user from the files of nodes that have left. A member's file would bring it back, with
// all rights.
func (c *userChange) remove(d *access.Document, members []string) error {
	_, found := d.Users[c.Name]
	delete(d.Users, c.Name)
	for node, users := range d.Files {
		others := slices.DeleteFunc(slices.Clone(users), func(u access.FileUser) bool { return string(u.Name) == c.Name })
		switch {
		case len(others) == len(users):
			continue
		case slices.Contains(members, node):
			return refusef("%q is in the --auth-file of %s: remove the line there, and send the node SIGHUP", c.Name, node)
		case len(others) == 0:
			delete(d.Files, node)
		default:
			d.Files[node] = others
		}
		found = true
	}
	switch {
	case !found:
		return c.unknown()
	case d.Empty() && !c.Force:
		return refusef("%q is the last user; without users, nodes on loopback or with --insecure serve every client: use --force if you want that", c.Name)
	}
	return nil
}
