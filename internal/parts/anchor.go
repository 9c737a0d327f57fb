package parts

import (
	"encoding/binary"
	"hash/crc32"
)

// An anchor is a part that is compared by its fill, and not by its bytes. Its digest has the fill's token, a checksum of the
// cluster's id, and this mark. A digest of bytes that has the mark by chance only causes misses.
const anchorMark = "fill"

// Anchor returns the digest for the fill of a key.
func Anchor(cluster string, token uint64) (d Digest) {
	binary.BigEndian.PutUint64(d[:], token)
	binary.BigEndian.PutUint32(d[8:], crc32.ChecksumIEEE([]byte(cluster)))
	copy(d[12:], anchorMark)
	return d
}

// IsAnchor reports whether a digest is a result of Anchor.
func (d Digest) IsAnchor() bool { return string(d[12:]) == anchorMark }

// Anchors reports whether a digest is the anchor for a token of the cluster that has stored it.
func (d Digest) Anchors(token uint64) bool {
	return d.IsAnchor() && token != 0 && binary.BigEndian.Uint64(d[:]) == token
}
