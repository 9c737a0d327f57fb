// Package clock tells the time for the rules of the keys, and whether this node's session is live at that time.
//
// A [Clock] is monotonic. [Session.Read] gives one [Reading] for a batch of commands, and first closes the shards if the session has
// expired.
package clock
