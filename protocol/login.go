package protocol

import "bytes"

// Login parses the logins of a connection, in memcached's way: a set whose value is
// user and password, separated by a blank. Key, flags and time of the set are
// ignored. Until a login succeeds, the connection accepts no other command.
type Login struct {
	User, Password []byte      // after Ready; they alias the buffer
	Err            Error       // after Bad
	Reason         CloseReason // after Close

	begun bool
	need  int // bytes of the next data block with its end; 0 if a line comes next
	have  int
}

const (
	minLogin     = 6     // bytes of a line before its line feed
	maxLogin     = 16384 // bytes of user and password
	maxLoginLine = 2048
)

// Want returns how many bytes beyond those of the last Next are useful to read.
func (l *Login) Want() int {
	if l.need > l.have {
		return l.need - l.have
	}
	return maxLoginLine
}

// Next parses the first login in buf and returns the number of bytes consumed. It
// consumes the line of a set before the data block has arrived.
func (l *Login) Next(buf []byte) (n int, st Status) {
	if l.need == 0 {
		n, st = l.line(buf)
		if l.need == 0 {
			return n, st
		}
		buf = buf[n:]
	}
	l.have = len(buf)
	if l.have < l.need {
		return n, NeedMore
	}
	block := buf[:l.need]
	l.need, l.have = 0, 0
	n += len(block)
	pair, whole := bytes.CutSuffix(block, []byte("\r\n"))
	if !whole {
		return n, l.bad("bad command line termination")
	}
	var found bool
	l.User, l.Password, found = bytes.Cut(pair, blank)
	if !found {
		return n, l.bad("bad authentication token format")
	}
	return n, Ready
}

// line parses the line of a set and remembers the length of its data block.
func (l *Login) line(buf []byte) (n int, st Status) {
	if len(buf) > 0 && !l.begun {
		l.begun = true
		if buf[0] == 0x80 {
			return 0, l.close(CloseBinary)
		}
	}
	end := bytes.IndexByte(buf, '\n')
	switch {
	case end > maxLoginLine || end < 0 && len(buf) > maxLoginLine:
		return 0, l.close(CloseNoLogin)
	case end < 0 || len(buf) < 3:
		return 0, NeedMore
	case end < minLogin:
		return 0, l.close(CloseNoLogin)
	}
	// memcached drops the byte before the line feed, whatever it is, and one more if that
	// is a carriage return.
	line := bytes.TrimSuffix(buf[:end-1], carriageReturn)
	words := fields{line}
	last := words.last(maxWords)
	first, _ := words.next()
	behind := words
	second, _ := words.next()
	if http(first, second, last) {
		return 0, l.close(CloseHTTP)
	}
	words.next()
	words.next()
	length, _ := words.next()
	if word, _, found := behind.behindSplitKey(2, 0); found {
		length = word
	}
	size, ok := Uint32(length)
	switch {
	case !ok || !bytes.HasPrefix(line, []byte("set")):
		return end + 1, l.bad("unauthenticated")
	case size > maxLogin:
		return end + 1, l.bad("auth token too long")
	}
	l.need = int(size) + 2
	return end + 1, NeedMore
}

func (l *Login) bad(text string) Status {
	l.Err = Error{Kind: ErrorOfClient, Text: text}
	return Bad
}

func (l *Login) close(why CloseReason) Status {
	l.Reason = why
	return Close
}
