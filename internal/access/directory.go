package access

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
)

// Options are the settings of a Directory.
type Options struct {
	Required bool         // clients must log in even while there is no user
	Member   string       // id of the node if it is in a cluster, whose users are not known before Follow says so
	Audit    *slog.Logger // nil is the node's log
}

// Directory has the users of a node. All goroutines may use it.
type Directory struct {
	Audit Audit

	path    string
	log     *slog.Logger
	table   atomic.Pointer[Table]
	changes sync.Mutex // held while the table is replaced
	guesses guesses
	checked checkedSecrets
	hashing Turns // for slow hashes, so that logins leave the other cores to requests
}

// Table has the users at one time. It never changes, so a connection notices new rights by comparing a pointer.
type Table struct {
	Document
	version  uint64
	member   string
	file     []fileLine
	required bool
	lags     bool
}

// Identity is a client that has logged in.
type Identity struct {
	Name   string
	Grants Grants
	OfFile bool // it is a user of an authentication file, for the client port only

	listed bool // in Document.Users
	secret Hash // by which a listed user has logged in; zero for a certificate
}

// Administrator returns an identity with all rights, whatever users there are.
func Administrator(name string) *Identity { return &Identity{Name: name, Grants: everything} }

func ofFile(name string) *Identity { return &Identity{Name: name, Grants: everything, OfFile: true} }

// Open returns a directory with the users of an authentication file; path may be empty. The error is the file's.
func Open(path string, o Options, log *slog.Logger) (*Directory, error) {
	d := &Directory{path: path, log: log}
	d.Audit.log = o.Audit
	if o.Audit == nil {
		d.Audit.log = log.With("log", "audit")
	}
	d.Audit.anyLevel.Store(o.Required)
	d.table.Store(&Table{required: o.Required, member: o.Member, lags: o.Member != ""})
	return d, d.Reload()
}

// Table returns the current users.
func (d *Directory) Table() *Table { return d.table.Load() }

// Reload reads the authentication file again, if there is one. After an error the previous users remain.
func (d *Directory) Reload() error {
	if d.path == "" {
		return nil
	}
	file, err := readFile(d.path, d.log)
	if err != nil {
		return err
	}
	d.changes.Lock()
	defer d.changes.Unlock()
	t := *d.Table()
	t.file = file
	d.table.Store(&t)
	return nil
}

// Follow applies the cluster's document, unless it has a newer version already. current says that the node has applied
// everything that was agreed on before its start. A document that cannot be read admits none of its users.
func (d *Directory) Follow(version uint64, text string, current bool) {
	d.changes.Lock()
	defer d.changes.Unlock()
	t := *d.Table()
	if version <= t.version && (!t.lags || !current) {
		return
	}
	t.lags = t.lags && !current
	if version > t.version {
		var err error
		if t.Document, err = ParseDocument(text); err != nil {
			d.log.Error("rejecting the logins of the cluster's users; upgrade this node", "error", err)
			t.required = true
		}
		t.version = version
		if len(t.Users) > 0 {
			d.Audit.anyLevel.Store(true)
		}
	}
	d.table.Store(&t)
}

// Required reports whether clients must log in.
// The file that this node had before its start does not count.
func (t *Table) Required() bool {
	_, own := t.Files[t.member]
	return t.required || t.file != nil || len(t.Users) > 0 || len(t.Files) > 1 || len(t.Files) == 1 && !own
}

// Lags reports that the cluster may have other users than the table.
func (t *Table) Lags() bool { return t.lags }

// Named returns the user that a verified certificate names, or nil.
func (t *Table) Named(name string) *Identity {
	if u, ok := t.Users[name]; ok {
		return &Identity{Name: name, Grants: u.Grants, listed: true}
	}
	return nil
}

// Certified is Named for a connection, which outlasts the table. While the table lags, an unknown name is a user without
// rights, until Renew decides.
func (t *Table) Certified(name string) *Identity {
	if id := t.Named(name); id != nil || !t.lags {
		return id
	}
	return &Identity{Name: name, listed: true}
}

// Renew returns an identity of an older table with its present rights, or nil if its user or secret was removed. The users
// of a file stay logged in, as in memcached, until a user of the cluster takes the name.
func (t *Table) Renew(id *Identity) *Identity {
	u, ok := t.Users[id.Name]
	switch {
	case id.OfFile && ok:
		return nil
	case !id.listed:
		return id
	case !ok, id.secret != (Hash{}) && !slices.Contains(u.Secrets, id.secret):
		return nil
	}
	return &Identity{Name: id.Name, Grants: u.Grants, listed: true, secret: id.secret}
}

// published returns the hashes that the files of all nodes have for a name.
func (t *Table) published(name string) (hashes []Hash) {
	for _, users := range t.Files {
		for _, u := range users {
			if string(u.Name) == name && !slices.Contains(hashes, u.Secret) {
				hashes = append(hashes, u.Secret)
			}
		}
	}
	return hashes
}
