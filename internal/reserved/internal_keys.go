package reserved

import "bytes"

// WaitPrefix begins the key that a follower fills in reply to a wait, behind the namespace.
const WaitPrefix = "sqlwait:"

// IsInternal guesses whether a key is one that only Leasecache uses, in any namespace. That is good enough for statistics.
func IsInternal(key []byte) bool {
	if !bytes.Contains(key, []byte("sql")) {
		return NamesDatabase(string(key)) || IsSweep(key)
	}
	_, marker, _ := bytes.Cut(key, []byte(MarkerPrefix))
	table, row, complete := bytes.Cut(marker, []byte(":"))
	isMarker := complete && bytes.IndexByte(table, '.') > 0 && (len(row) == 0 || bytes.IndexByte(row, '=') > 0)
	return isMarker || IsAnnouncement(key) || IsWait(key)
}

// IsSweep reports whether a key has the SweepPrefix, in any namespace.
func IsSweep(key []byte) bool { return bytes.Contains(key, []byte(SweepPrefix)) }

// IsWait guesses whether a key is for a follower's reply.
func IsWait(key []byte) bool { return bytes.Contains(key, []byte(WaitPrefix)) }

// TestCluster begins the id of a cluster from package clienttest.
const TestCluster = "clienttest-"

// NewerTable ends the reason why a client refuses a table that was created after the last table of the installation. Nodes look for it in a
// client's advice, because such a table was probably not left out on purpose.
const NewerTable = "is not followed, and is newer than the installation"
