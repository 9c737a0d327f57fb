package reserved

import "fmt"

// A release of a program keeps a value under a side key while another release has the key itself. A side key is that key, a mark,
// and eight hexadecimal digits that stand for the release's format. No id has the mark, because there two such digits follow each %.
//
// This is a stored format.
const (
	sideMark   = "%r"
	sideDigits = 8

	// SideLength is how much longer a side key is than its key.
	SideLength = len(sideMark) + sideDigits
)

// SideSuffix returns what follows a key in the side keys of a format.
func SideSuffix(format uint32) string { return fmt.Sprintf("%s%0*x", sideMark, sideDigits, format) }

// MainKey returns the key that writers name for a side key, and any other key as it is.
func MainKey[Text string | []byte](key Text) (main Text, isSide bool) {
	end := len(key) - SideLength
	if end <= 0 || string(key[end:end+len(sideMark)]) != sideMark {
		return key, false
	}
	for i := end + len(sideMark); i < len(key); i++ {
		if b := key[i]; (b < '0' || b > '9') && (b < 'a' || b > 'f') {
			return key, false
		}
	}
	return key[:end], true
}
