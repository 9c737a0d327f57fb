package protocol

import (
	"strconv"
)

// AppendMapCurrent appends HD m<version>: the client's map is the current one.
func AppendMapCurrent(dst []byte, e *Echo, version uint64) []byte {
	dst = e.appendTo(append(dst, "HD"...), nil)
	return append(appendFlag(dst, 'm', version), '\r', '\n')
}

// AppendMap appends VA <size> m<version> and the map's JSON.
func AppendMap(dst []byte, e *Echo, version uint64, json []byte) []byte {
	dst = strconv.AppendInt(append(dst, "VA "...), int64(len(json)), 10)
	dst = appendFlag(e.appendTo(dst, nil), 'm', version)
	return appendData(append(dst, '\r', '\n'), json)
}

// AppendMoved appends MV: this node does not own the shard. addr is the owner's
// address in the shard map of the given version. k and O follow the address.
func AppendMoved(dst []byte, e *Echo, shard uint32, version uint64, addr string) []byte {
	dst = strconv.AppendUint(append(dst, "MV "...), uint64(shard), 10)
	dst = append(append(appendFlag(dst, 'm', version), ' '), addr...)
	return append(e.appendTo(dst, nil), '\r', '\n')
}
