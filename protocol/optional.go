package protocol

import "bytes"

// The flags H and i only make a request cheaper. Nodes of older releases reject them, and get the request again without them.

const textInvalidFlag = "invalid flag"

// MayReplyEarly reports whether the command has the flag H.
func (v Verb) MayReplyEarly() bool {
	return v == VerbLD || v == VerbLW || v == VerbLC || v == VerbLA || v == VerbLP
}

// HasOptionalFlags reports whether the request has H or i.
func (r *Request) HasOptionalFlags() bool {
	return r.Echo.Early || r.Verb == VerbLG && r.Echo.Wants('i')
}

// WithoutOptionalFlags returns a copy of the request without H and i.
func (r *Request) WithoutOptionalFlags() *Request {
	basic := *r
	basic.Echo.Early = false
	if r.Verb == VerbLG && r.Echo.Wants('i') {
		basic.Echo.Flags = bytes.ReplaceAll(r.Echo.Flags, []byte("i"), nil)
	}
	return &basic
}

// RejectsOptionalFlag reports whether the text of a CLIENT_ERROR says that the node does not know H or i.
func RejectsOptionalFlag(text string) bool {
	return text == textInvalidFlag+" H" || text == textInvalidFlag+" i"
}
