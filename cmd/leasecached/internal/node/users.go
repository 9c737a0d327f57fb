package node

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/shard/control"
)

// followUsers gives the server the users of this node's State; see access.Directory.Follow.
func (m *member) followUsers(current bool) {
	var users control.Users
	m.View(func(st *control.State) { users = st.Users })
	m.srv.Users().Follow(users.Changes, users.Document, current)
}

// mayHaveUsers reports whether the cluster may have users, according to the log on the disk, which the node applies only once it has a
// majority. m may be nil.
func (m *member) mayHaveUsers() bool {
	if m == nil {
		return false
	}
	text, known := m.StoredUsers()
	document, err := access.ParseDocument(text)
	return !known || err != nil || len(document.Users) > 0 || len(document.Files) > 0
}

const (
	shareRetry = time.Second
	shareLimit = 20 * time.Second
)

// shareAuthFile keeps the users of --auth-file in the cluster's log, so that a node without the flag does not open the
// cluster to everybody. After a start without the flag it removes them. Until it has shared them, such a node is open if it has
// --insecure, so all nodes that form a cluster need the file.
func (m *member) shareAuthFile(ctx context.Context) {
	var retry <-chan time.Time
	for logged := ""; ; {
		select {
		case <-m.fileChanged:
		case <-retry:
		case <-ctx.Done():
			return
		}
		err := m.shareOnce(ctx)
		retry = nil
		if err == nil || ctx.Err() != nil {
			continue
		}
		retry = time.After(shareRetry)
		if err.Error() != logged {
			logged = err.Error()
			m.log.Warn("cannot share the users of --auth-file with other nodes; retrying", "error", err)
		}
	}
}

func (m *member) shareOnce(ctx context.Context) error {
	change := func(change func(d *access.Document, members []string)) error {
		ctx, cancel := context.WithTimeout(ctx, shareLimit)
		defer cancel()
		_, err := m.Operator().ChangeUsers(ctx, func(text string, members []string) (string, error) {
			return access.Edit(text, func(d *access.Document) error { change(d, members); return nil })
		})
		return err
	}
	switch _, shared := m.srv.Users().Table().Files[m.ID()]; {
	case !m.hasAuthFile && !shared:
		return nil
	case !m.hasAuthFile:
		return change(func(d *access.Document, _ []string) { delete(d.Files, m.ID()) })
	case !shared: // hashing takes time, so first make the other nodes require a login
		if err := change(func(d *access.Document, _ []string) { d.Files[m.ID()] = nil }); err != nil {
			return err
		}
	}
	users := m.srv.Users().HashFile()
	return change(func(d *access.Document, members []string) {
		d.DropFiles(members)
		d.Files[m.ID()] = users
	})
}

// authFileChanged wakes shareAuthFile. m may be nil.
func (m *member) authFileChanged() {
	if m == nil {
		return
	}
	select {
	case m.fileChanged <- struct{}{}:
	default:
	}
}
