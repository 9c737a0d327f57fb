package api

// PathUsers lists the users with GET, and changes one with a POST of a [UserRequest].
const PathUsers = "/api/v1/users"

// Users is the reply to a GET of [PathUsers].
type Users struct {
	LoginRequired bool   `json:"login_required"` // on the client port of the requested node
	Users         []User `json:"users"`          // by name
}

// User is a user without its secrets.
type User struct {
	Name    string   `json:"name"`
	Allow   []string `json:"allow"`             // each RIGHT,RIGHT=PREFIX, or only rights for all keys
	Secrets int64    `json:"secrets"`           // 0: only a certificate identifies it; 2: a former one is still valid
	FileOf  string   `json:"file_of,omitempty"` // the node whose --auth-file has it
}

// The actions of a [UserRequest].
const (
	UserAdd    = "add"    // with Allow, and Secret or NoSecret
	UserSet    = "set"    // replaces the rights by Allow
	UserRotate = "rotate" // adds Secret; the one before stays valid
	UserRetire = "retire" // ends the secret before
	UserRemove = "remove" // with Force also the last user
)

// UserRequest changes a user.
type UserRequest struct {
	Action   string   `json:"action"`
	Name     string   `json:"name"`
	Allow    []string `json:"allow,omitempty"`
	Secret   string   `json:"secret,omitempty"` // empty: the node generates one
	NoSecret bool     `json:"no_secret,omitempty"`
	Force    bool     `json:"force,omitempty"`
}

// UserDone confirms a [UserRequest].
type UserDone struct {
	Done
	Secret string `json:"secret,omitempty"` // if it was generated; it cannot be read again
}
