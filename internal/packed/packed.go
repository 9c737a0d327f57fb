// Package packed has the stored forms of a typed value with reserved.FlagCompressed. The usual one is the DEFLATE stream of the body,
// which is what the value's codec has made.
//
// An exact value also has the repairs that its reader applies after decoding. It has a first byte, the length of the repairs as a
// varint, the repairs, and the body. The first byte says whether the rest is deflated. No DEFLATE stream begins with either one, so
// a reader can tell an exact value from one that is merely compressed.
package packed

import (
	"encoding/binary"
	"errors"
	"slices"
)

const (
	exactPlain    = 0x07
	exactDeflated = 0x0f
)

// Pack returns the body itself, and false, unless there are repairs or compression pays. It compresses above a size; 0 is never.
func Pack(body, repairs []byte, compressAbove int) (data []byte, isPacked bool) {
	if len(repairs) == 0 {
		return compress(body, compressAbove)
	}
	data = slices.Concat(binary.AppendUvarint([]byte{exactPlain}, uint64(len(repairs))), repairs, body)
	if small, isSmaller := compress(data[1:], compressAbove); isSmaller {
		return append([]byte{exactDeflated}, small...), true
	}
	return data, true
}

func compress(data []byte, above int) (_ []byte, isSmaller bool) {
	if above > 0 && len(data) > above {
		if small := deflate(data); len(small) < len(data) {
			return small, true
		}
	}
	return data, false
}

// Unpack reverses a Pack that has returned true.
func Unpack(data []byte) (body, repairs []byte, err error) {
	if len(data) == 0 || data[0] != exactPlain && data[0] != exactDeflated {
		body, err = inflate(data)
		return body, nil, err
	}
	rest := data[1:]
	if data[0] == exactDeflated {
		if rest, err = inflate(rest); err != nil {
			return nil, nil, err
		}
	}
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil, nil, errors.New("an exact value is damaged")
	}
	return rest[n:][size:], rest[n:][:size], nil
}
