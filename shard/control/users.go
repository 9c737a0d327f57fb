package control

// Users are the users of the cluster, in the text of internal/access. As an entry they replace those of the State, if
// its Changes is one less.
type Users struct {
	Changes  uint64
	Document string
}

// MaxUsers is the longest Document in bytes. It fits into one message between nodes.
const MaxUsers = 512 << 10

func (st *State) applyUsers(e Users) Result {
	switch {
	case e.Changes != st.Users.Changes+1:
		return Result{Code: Stale}
	case len(e.Document) > MaxUsers:
		return Result{Code: Refused}
	}
	st.Users = e
	st.Version++
	return Result{}
}

func (u Users) encode(e *encoder) {
	e.number(kindUsers)
	e.users(u)
}

func (e *encoder) users(u Users) {
	e.number(u.Changes)
	e.text(u.Document)
}

func (d *decoder) users() Users { return Users{d.number(), d.text()} }
