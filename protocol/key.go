package protocol

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
)

// keyEncoding is strict, so that a key has exactly one base64 text and a reply can return
// the text of the request.
var keyEncoding = base64.StdEncoding.Strict()

// maxDecoded is how many bytes a decoder may need for a key.
const maxDecoded = MaxKey/4*3 + 3

// PlainKey reports whether the key can be shown as it is: 1 to 250 bytes, no blank, no
// control byte, no 0x7F. Lease and meta commands write other keys as base64.
func PlainKey(key []byte) bool {
	return len(key) > 0 && len(key) <= MaxKey && printable(key)
}

// WordKey reports whether the key is one word of a line, which is all that memcached demands. Such a key may have control bytes.
func WordKey(key []byte) bool {
	return PlainKey(key) || len(key) > 0 && len(key) <= MaxKey && !bytes.ContainsAny(key, " \n")
}

// printable reports whether b has no blanks or control bytes.
func printable(b []byte) bool {
	if len(b) >= 8 {
		bad := unprintable(b[len(b)-8:])
		for ; len(b) > 8; b = b[8:] {
			bad |= unprintable(b)
		}
		return bad == 0
	}
	for _, c := range b {
		if c <= ' ' || c == 0x7f {
			return false
		}
	}
	return true
}

// unprintable tests the first eight bytes at once. A subtraction sets the top bit of a byte that was below the subtrahend.
func unprintable(b []byte) uint64 {
	const each = 0x0101010101010101
	x := binary.LittleEndian.Uint64(b)
	return ((x - (' '+1)*each) | ((x ^ 0x7f*each) - each)) &^ x & (0x80 * each)
}

func wordBytes(b []byte) bool {
	for _, c := range b {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_':
		default:
			return false
		}
	}
	return true
}

// decodeKey decodes base64 text of at most MaxKey bytes into scratch. An empty key is none.
func decodeKey(scratch *[maxDecoded]byte, text []byte) ([]byte, bool) {
	n, err := keyEncoding.Decode(scratch[:], text)
	if err != nil || n == 0 {
		return nil, false
	}
	return scratch[:n:n], true
}

// decodeLoosely decodes base64 text of at most MaxKey bytes as memcached does: it skips
// bytes that are no base64, needs a multiple of four others, and ignores everything behind
// the first four with padding.
func decodeLoosely(scratch *[maxDecoded]byte, text []byte) ([]byte, bool) {
	count := 0
	for _, c := range text {
		if looseBase64[c] != noBase64 {
			count++
		}
	}
	if count == 0 || count%4 != 0 {
		return nil, false
	}
	key := scratch[:0]
	var block uint32
	have, pads := 0, 0
	for _, c := range text {
		v := looseBase64[c]
		if v == noBase64 {
			continue
		}
		if c == '=' {
			pads++
		}
		block = block<<6 | uint32(v)
		have++
		if have < 4 {
			continue
		}
		key = append(key, byte(block>>16), byte(block>>8), byte(block))
		if pads > 2 {
			return nil, false
		}
		if pads > 0 {
			key = key[:len(key)-pads]
			break
		}
		block, have = 0, 0
	}
	return key[:len(key):len(key)], true
}

const noBase64 = 0xff

// looseBase64 has the six bits of each byte; those of the padding are 0.
var looseBase64 = func() (table [256]byte) {
	for i := range table {
		table[i] = noBase64
	}
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	for i := range len(alphabet) {
		table[alphabet[i]] = byte(i)
	}
	table['='] = 0
	return table
}()
