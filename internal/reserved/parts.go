package reserved

import "encoding/binary"

// A value with parts is stored with FlagParts and FlagCompressed, as
//
//	partsFormat, the value's own flags (4 bytes), the length of the list (4 bytes), the list, the value's own bytes
//
// No DEFLATE stream begins with partsFormat. So a reader that knows compression, but not parts, finds the value unreadable.
const (
	partsFormat = 0x06
	partsHeader = 9
	partsFlags  = FlagParts | FlagCompressed
)

// JoinParts returns a value with the list of its parts, which package parts has made.
func JoinParts(list []byte, flags uint32, data []byte) (uint32, []byte) {
	all := append(make([]byte, 0, partsHeader+len(list)+len(data)), partsFormat)
	all = binary.BigEndian.AppendUint32(all, flags)
	all = binary.BigEndian.AppendUint32(all, uint32(len(list)))
	return flags&^FlagMissing | partsFlags, append(append(all, list...), data...)
}

// SplitParts undoes JoinParts. It returns any other value as it is, with a nil list.
func SplitParts(flags uint32, data []byte) (list []byte, ownFlags uint32, ownData []byte) {
	if flags&partsFlags != partsFlags || len(data) < partsHeader || data[0] != partsFormat {
		return nil, flags, data
	}
	size, rest := binary.BigEndian.Uint32(data[5:]), data[partsHeader:]
	if uint64(size) > uint64(len(rest)) {
		return nil, flags, data
	}
	return rest[:size], binary.BigEndian.Uint32(data[1:]), rest[size:]
}

// GenerationPrefix begins the text of a generation, which is stored as JSON. It is a part that stands for no row.
const GenerationPrefix = "leasecache generation "
