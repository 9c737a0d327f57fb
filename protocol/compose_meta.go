package protocol

import (
	"bytes"
	"strconv"
	"strings"
)

func (c *composer) meta(b []byte) []byte {
	b, base64 := c.anyKey(b)
	if c.Verb == VerbME {
		return appendIf(b, base64, 'b')
	}
	flags := c.Echo.Flags
	words := 2 + len(flags)
	if c.Verb == VerbMS {
		b = appendUint(b, uint64(len(c.Body)))
		words++
	}
	if base64 && !c.Echo.Wants('b') {
		b = append(b, " b"...)
		words++
	}
	if c.Echo.Quiet && !c.Echo.Wants('q') {
		b = append(b, " q"...)
		words++
	}
	if c.Original {
		b = append(b, " "+hintOriginal...)
		words++
	}
	if c.NoForward {
		b = append(b, " "+hintDirect...)
		words++
	}
	if words > maxMetaWords {
		c.fail("too many flags")
	}
	for i, f := range flags {
		if bytes.IndexByte(flags[:i], f) >= 0 || f == 'b' && !base64 {
			c.fail("bad flag %q", f)
		}
		b = c.metaArg(append(b, ' ', f), f)
	}
	return b
}

// metaArg appends the argument of a flag.
func (c *composer) metaArg(b []byte, flag byte) []byte {
	switch flag {
	case 'b', 'k', 's', 't', 'c', 'f', 'v', 'h', 'l', 'q', 'u', 'x', 'I':
		return b
	case 'O':
		return c.opaque(b)
	case 'N':
		return strconv.AppendInt(b, c.VivifyTTL, 10)
	case 'T':
		return strconv.AppendInt(b, c.TTL, 10)
	case 'R':
		return strconv.AppendInt(b, c.RecacheTTL, 10)
	case 'C':
		return strconv.AppendUint(b, c.CompareCAS, 10)
	case 'E':
		return strconv.AppendUint(b, c.NewCAS, 10)
	case 'F':
		return strconv.AppendUint(b, uint64(c.ClientFlags), 10)
	case 'J':
		return strconv.AppendUint(b, c.Initial, 10)
	case 'D':
		return strconv.AppendUint(b, c.Delta, 10)
	case 'M':
		modes := "SEAPR"
		switch c.Verb {
		case VerbMA:
			modes = "ID"
		case VerbMG, VerbMD:
			return b
		}
		if strings.IndexByte(modes, c.Mode) >= 0 {
			return append(b, c.Mode)
		}
	}
	c.fail("bad flag %q", flag)
	return b
}
