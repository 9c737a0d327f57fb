package consensus

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// ChangeUsers replaces the cluster's users by the result of change, which gets their newest text and the ids of the members.
// change may be called several times, and its error is returned as it is.
func (p Operator) ChangeUsers(ctx context.Context, change func(text string, members []string) (string, error)) (control.Users, error) {
	for {
		o, err := p.upToDate(ctx)
		if err != nil {
			return control.Users{}, err
		}
		var was control.Users
		p.n.fsm.view(func(st *control.State) { was = st.Users })
		var members []string
		for _, m := range o.Nodes {
			members = append(members, m.ID)
		}
		next := control.Users{Changes: was.Changes + 1}
		if next.Document, err = change(was.Document, members); err != nil || next.Document == was.Document {
			return was, err
		}
		if len(next.Document) > control.MaxUsers {
			return was, refusef("all users and their rights may take %d KiB: remove some", control.MaxUsers>>10)
		}
		if was.Changes == 0 {
			if err := p.allKnowUsers(ctx); err != nil {
				return was, err
			}
		}
		switch r, err := p.n.Propose(ctx, next); {
		case err != nil:
			return was, err
		case r.Code == control.OK:
			return next, nil
		case r.Code != control.Stale:
			return was, refusef("the leader runs a release without users: upgrade all nodes first")
		}
	}
}

// allKnowUsers refuses the first users while a member may not understand the entry, and so would end.
func (p Operator) allKnowUsers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for {
		silent := ""
		for _, m := range p.Overview().Nodes {
			switch {
			case m.Removed:
			case m.Release == olderRelease:
				return refusef("%s runs a release without users: upgrade all nodes first", m.ID)
			case m.Release == "":
				silent = m.ID
			}
		}
		if silent == "" {
			return nil
		}
		p.n.askReleases()
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return refusef("%[1]s does not reply, and may run a release without users: start it, or `leasectl forget %[1]s`", silent)
		}
	}
}
