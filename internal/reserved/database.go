// Package reserved defines the keys and client flags that have a meaning to the Go client. It imports little, which keeps
// programs with the client small.
package reserved

// Go clients record under these keys which database a cluster caches. The keys have no namespace.
const (
	// DatabaseKey has the identity that is stored in the fence's table, and that copies of the database share.
	DatabaseKey = "leasecache:database"
	// InstanceKey has what tells a PostgreSQL database from one that was restored from its dump.
	InstanceKey = "leasecache:instance"
)

// NamesDatabase reports whether a key is one of these.
func NamesDatabase(key string) bool { return key == DatabaseKey || key == InstanceKey }

// SweepPrefix begins, behind the namespace, the keys by whose leases clients take turns in raising the fences of a node.
const SweepPrefix = "leasecache:sweep:"

// AnnouncementKey is a part of every value of a cached query; see package sqldeps. It has the client's namespace.
const AnnouncementKey = "sql:schema"

// MarkerPrefix begins the announcement and the markers, behind the namespace.
const MarkerPrefix = "sql:"

// SessionPrefix begins a part that names the role and settings with which a loader has run its queries, or its build and
// statements. No value is ever stored under such a key.
const SessionPrefix = MarkerPrefix + "="

// IsAnnouncement reports whether a key may be the announcement of some namespace.
func IsAnnouncement(key []byte) bool {
	return string(key[max(0, len(key)-len(AnnouncementKey)):]) == AnnouncementKey
}
