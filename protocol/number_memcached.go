package protocol

import (
	"bytes"
	"math"
)

// memcached has two ways to read a number. The newer one accepts digits only, leading zeros
// up to a maximum length, and a lone minus sign for 0. The older one is the C library's.

const (
	maxDigits32 = 11
	maxDigits64 = 22
)

// Uint32 reads an argument as memcached does: up to 11 digits and nothing else.
func Uint32(word []byte) (uint32, bool) {
	v, ok := digits(word, maxDigits32, math.MaxUint32)
	return uint32(v), ok
}

func memcachedUint64(word []byte) (uint64, bool) {
	return digits(word, maxDigits64, math.MaxUint64)
}

// Int32 reads a signed argument as memcached does.
func Int32(word []byte) (int32, bool) {
	if len(word) > 1 && word[0] == '-' {
		v, ok := digits(word[1:], maxDigits32-1, -math.MinInt32)
		return int32(-int64(v)), ok
	}
	if len(word) == 1 && word[0] == '-' {
		return 0, true
	}
	v, ok := digits(word, maxDigits32, math.MaxInt32)
	return int32(v), ok
}

// unwrapExptime undoes what clients with unsigned 32-bit times do to a negative one: pylibmc sends -1 as 4294967295.
//
// memcached reads 32 bits with a sign, so it does that to all dates after 2038. Here they are dates, except for
// those from 2101 to February 2106, which stand for times of up to five years below zero.
func unwrapExptime(t int64) int64 {
	const year2101 = 4133980800
	if t >= year2101 && t <= math.MaxUint32 {
		return t - 1<<32
	}
	return t
}

// exptime reads an expiry time of up to 64 bits.
func exptime(word []byte) (int64, bool) {
	negative := len(word) > 0 && word[0] == '-'
	if negative {
		word = word[1:]
		if len(word) == 0 {
			return 0, true
		}
	}
	v, ok := digits(word, maxDigits64, math.MaxInt64)
	if negative {
		return -int64(v), ok
	}
	return unwrapExptime(int64(v)), ok
}

func digits(word []byte, longest int, limit uint64) (uint64, bool) {
	if len(word) == 0 || len(word) > longest {
		return 0, false
	}
	var v uint64
	for _, c := range word {
		d := uint64(c - '0')
		if d > 9 || v > (limit-d)/10 {
			return 0, false
		}
		v = v*10 + d
	}
	return v, true
}

// space is white space in C.
var space = []byte(" \t\n\v\f\r")

// Counter reads the value of an item as the number that incr, decr and ma change. It may
// have white space before it, and behind it white space followed by anything.
func Counter(value []byte) (uint64, bool) {
	v, neg, ok := looseNumber(value)
	if neg {
		v = -v
	}
	if !ok || neg && int64(v) < 0 {
		return 0, false
	}
	return v, true
}

// looseExptime reads the expiry time of a store, as exptime does for other commands.
func looseExptime(rest []byte) (int64, bool) {
	v, neg, ok := looseNumber(rest)
	switch {
	case !ok:
		return 0, false
	case neg:
		return int64(-v), v <= 1<<63
	}
	return unwrapExptime(int64(v)), v <= math.MaxInt64
}

// looseNumber reads the number at the beginning of rest: white space, a sign, digits, and
// then white space, a zero byte, or the end. It rejects a number of more than 64 bits.
func looseNumber(rest []byte) (v uint64, neg, ok bool) {
	i := 0
	for i < len(rest) && bytes.IndexByte(space, rest[i]) >= 0 {
		i++
	}
	if i < len(rest) && (rest[i] == '-' || rest[i] == '+') {
		neg = rest[i] == '-'
		i++
	}
	start := i
	for ; i < len(rest); i++ {
		d := uint64(rest[i] - '0')
		if d > 9 {
			break
		}
		if v > (math.MaxUint64-d)/10 {
			return 0, neg, false
		}
		v = v*10 + d
	}
	if i == start || i < len(rest) && rest[i] != 0 && bytes.IndexByte(space, rest[i]) < 0 {
		return 0, neg, false
	}
	return v, neg, true
}
