package protocol

import "bytes"

// A key with a blank is several words, and an empty one is none. Both move the words behind
// the key, so if the length of the data block were read from its usual place, the key would
// set it:
//
//	set user name 0 300 9      the length is 9, not 300
//	flush_all                  this is the value, not a command
//
// The words behind the key come from the client's library, so such a line is read from its
// right end.

// checkKey rejects the parsed line of a classic store if its key is not one word. Such a line has
// an error, or words that were not parsed. before and behind are the numbers of words between key
// and length, and between length and noreply.
func (p *Parser) checkKey(line fields, before, behind int) {
	if p.req.Err.Kind == NoError && len(p.words.rest) == 0 {
		return
	}
	if length, hidden, found := line.behindSplitKey(before, behind); found {
		p.req.NoReply = hidden
		p.rejectSplitKey(length)
	}
}

// checkMetaKey is the same for ms and ls.
func (p *Parser) checkMetaKey(line fields) {
	if p.req.Err.Kind == NoError {
		return
	}
	if length, found := line.behindSplitMetaKey(); found {
		p.rejectSplitKey(length)
	}
}

// rejectSplitKey rejects the line, and skips a data block of this length.
func (p *Parser) rejectSplitKey(length []byte) {
	p.req.Key, p.bodyLen = nil, noBlock
	p.words = fields{length}
	p.blockLength()
	p.req.Err = Error{}
	p.badFormat()
}

// behindSplitKey returns the length in the line of a classic store whose key is not one word:
// <key> <word>* <length> <word>* [noreply]. Other lines have none, also those that end with a
// word that is no number, which memcached ignores.
func (f fields) behindSplitKey(before, behind int) (length []byte, hidden, found bool) {
	length = f.cutLast()
	if string(length) == noReply {
		hidden = true
		length = f.cutLast()
	}
	if !beginsWithDigit(length) {
		return nil, false, false
	}
	for range behind {
		length = f.cutLast()
	}
	for range before {
		f.cutLast()
	}
	return length, hidden, f.splitKey()
}

// behindSplitMetaKey is the same for ms and ls: <key> <length> <flag>*. No flag begins with a
// digit.
func (f fields) behindSplitMetaKey() (length []byte, found bool) {
	for {
		length = f.cutLast()
		if len(length) == 0 {
			return nil, false
		}
		if beginsWithDigit(length) {
			return length, f.splitKey()
		}
	}
}

// splitKey reports whether the rest of the line, with the blanks around it, is a key that is
// not one word.
func (f fields) splitKey() bool {
	switch f.count() {
	case 0:
		return len(f.rest) > 1 // two blanks with an empty key between them, not a missing word
	case 1:
		return false
	}
	return true
}

// cutLast removes the last word and returns it, nil if there is none.
func (f *fields) cutLast() []byte {
	line := bytes.TrimRight(f.rest, " ")
	start := bytes.LastIndexByte(line, ' ') + 1
	f.rest = line[:start]
	return line[start:]
}

func beginsWithDigit(word []byte) bool { return len(word) > 0 && word[0] >= '0' && word[0] <= '9' }
