package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Document has the users that the nodes agree on. Its JSON is in the cluster's log.
type Document struct {
	Users map[string]User `json:"users,omitempty"`
	// Files has the users of each node's authentication file, for the nodes without one. An empty list demands a
	// login, too.
	Files map[string][]FileUser `json:"files,omitempty"`
}

// User is a user that an administrator has added.
type User struct {
	Grants  Grants `json:"grants"`
	Secrets []Hash `json:"secrets,omitempty"` // the newest first; without any, only a certificate identifies the user
}

// FileUser is a line of an authentication file.
type FileUser struct {
	Name   []byte `json:"name"` // need not be UTF-8
	Secret Hash   `json:"secret"`
}

// ParseDocument reads the result of Edit. An empty text has no users.
func ParseDocument(text string) (Document, error) {
	d := Document{Users: map[string]User{}, Files: map[string][]FileUser{}}
	if text == "" {
		return d, nil
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return Document{}, fmt.Errorf("cannot read the cluster's users: %w", err)
	}
	return d, nil
}

// Edit returns the text of a document after a change, or the error of the change. Equal documents have equal texts.
func Edit(text string, change func(*Document) error) (string, error) {
	d, err := ParseDocument(text)
	if err == nil {
		err = change(&d)
	}
	if err != nil || d.Empty() {
		return "", err
	}
	changed, err := json.Marshal(d)
	return string(changed), err
}

// Empty reports whether the document demands no login.
func (d *Document) Empty() bool { return len(d.Users)+len(d.Files) == 0 }

// NarrowestGrant returns the longest prefix of any user's grant that allows a flush of the given one, or "". Whoever
// may make that flush may invalidate all keys with the result.
func (d *Document) NarrowestGrant(prefix string) (narrowest string) {
	for _, u := range d.Users {
		for _, g := range u.Grants {
			if g.Rights&(Invalidate|Administer) != 0 && len(g.Prefix) > len(narrowest) && strings.HasPrefix(prefix, g.Prefix) {
				narrowest = g.Prefix
			}
		}
	}
	return narrowest
}

// DropFiles removes the files of nodes that have left the cluster.
func (d *Document) DropFiles(members []string) {
	maps.DeleteFunc(d.Files, func(node string, _ []FileUser) bool { return !slices.Contains(members, node) })
}

// CheckName returns an error if a new user cannot have the name. A name fits a login, a token and a certificate.
func CheckName(name string) error {
	if !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`).MatchString(name) {
		return fmt.Errorf("%q is not a valid user name: use up to 64 letters, digits and . _ @ -, with a letter or digit first", name)
	}
	return nil
}
