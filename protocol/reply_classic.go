package protocol

import "strconv"

// The one-line replies of memcached's commands, with their end.
const (
	LineStored    = "STORED\r\n"
	LineNotStored = "NOT_STORED\r\n"
	LineNotFound  = "NOT_FOUND\r\n"
	LineDeleted   = "DELETED\r\n"
	LineTouched   = "TOUCHED\r\n"
	LineOK        = "OK\r\n"
	LineEnd       = "END\r\n"
	LineReset     = "RESET\r\n"
	LineExists    = "EXISTS\r\n"
	LineMN        = "MN\r\n"
	LineEN        = "EN\r\n" // me of a missing key; ends an mgdump
)

// AppendValue appends the hit of a get: VALUE and the data.
func AppendValue(dst, key []byte, clientFlags uint32, value []byte) []byte {
	dst = appendValueHead(dst, key, clientFlags, len(value))
	return appendData(append(dst, '\r', '\n'), value)
}

// AppendValueCAS appends the hit of a gets, which also shows the CAS.
func AppendValueCAS(dst, key []byte, clientFlags uint32, value []byte, cas uint64) []byte {
	dst = appendValueHead(dst, key, clientFlags, len(value))
	dst = strconv.AppendUint(append(dst, ' '), cas, 10)
	return appendData(append(dst, '\r', '\n'), value)
}

func appendValueHead(dst, key []byte, clientFlags uint32, size int) []byte {
	dst = append(append(dst, "VALUE "...), key...)
	return appendField(appendField(dst, uint64(clientFlags)), uint64(size))
}

// appendField appends a blank and a number. Most flags and lengths are short, and need no call of strconv.
func appendField(dst []byte, n uint64) []byte {
	switch {
	case n < 10:
		return append(dst, ' ', '0'+byte(n))
	case n < 100:
		return append(dst, ' ', '0'+byte(n/10), '0'+byte(n%10))
	case n < 1000:
		return append(dst, ' ', '0'+byte(n/100), '0'+byte(n/10%10), '0'+byte(n%10))
	}
	return strconv.AppendUint(append(dst, ' '), n, 10)
}

func appendData(dst, value []byte) []byte {
	return append(append(dst, value...), '\r', '\n')
}

// AppendStat appends one line of stats; LineEnd follows the last.
func AppendStat(dst []byte, name, value string) []byte {
	dst = append(append(dst, "STAT "...), name...)
	return append(appendText(append(dst, ' '), value), '\r', '\n')
}

// AppendNumber appends the reply to incr and decr.
func AppendNumber(dst []byte, n uint64) []byte {
	return append(strconv.AppendUint(dst, n, 10), '\r', '\n')
}

// AppendVersion appends the reply to version. Clients parse the three numbers at its
// beginning, so the version has to start with those of memcached.
func AppendVersion(dst []byte, version string) []byte {
	return append(appendText(append(dst, "VERSION "...), version), '\r', '\n')
}

// TextNonNumeric is the client error of incr, decr and ma for a value that is no number.
const TextNonNumeric = "cannot increment or decrement non-numeric value"

// SlabClass is the class that replies and events give for all items, because there are no slabs.
const SlabClass = 1

// TextTooLarge is the text of the SERVER_ERROR for a value above the limit.
const TextTooLarge = "object too large for cache"

// TextDurableFull follows SERVER_ERROR if a durable value has no room.
const TextDurableFull = "out of memory storing object: the room for durable keys is full; the old value stays"

// TextDurableDisk follows SERVER_ERROR if a command on a durable key would need a disk that is full, fails or hangs.
const TextDurableDisk = "cannot write durable values to the disk; nothing was changed"

// TextDurableSmallDisk follows SERVER_ERROR if a disk is too small for a durable value. The reply goes on
// to say which disk, and by how much.
const TextDurableSmallDisk = "cannot write durable values: "

// TextDurableAway follows SERVER_ERROR if the value of a durable key is only on nodes that are down.
const TextDurableAway = "the durable values of this shard wait for a node that is down; nothing was changed"

// TextOvertaken is the SERVER_ERROR for a store that has waited in a node while its key may have changed.
const TextOvertaken = "not stored: the key may have changed while the request waited"
