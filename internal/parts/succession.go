package parts

import (
	"bytes"
	"slices"
)

// Succession is the piece of an announcement that lets values outlast unrelated DDL. A follower must then store other bytes, because older
// clients compare a version in them that counts all DDL. So it names the announcements whose values are still valid.
type Succession struct {
	Earlier []byte `json:"earlier,omitempty"` // their digests, the newest last
}

const maxEarlier = 64

// Add forgets the oldest digest if there are many.
func (s *Succession) Add(d Digest) {
	s.Earlier = append(s.Earlier[max(0, len(s.Earlier)-(maxEarlier-1)*len(d)):], d[:]...)
}

// Continues reports whether the values of another announcement are valid under this one.
func (s *Succession) Continues(d Digest) bool {
	for earlier := range slices.Chunk(s.Earlier, len(d)) {
		if bytes.Equal(earlier, d[:]) {
			return true
		}
	}
	return false
}
