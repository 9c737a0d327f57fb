package protocol

import "bytes"

// GuessKey guesses the key of the first request in buf: the second word of its first line, whatever the command is. size is the
// length of the request with its data block, as far as buf has it, or 0 if the line is not complete.
// Use it only where a word that is no key does no harm, such as for a prefetch.
func GuessKey(buf []byte) (key []byte, size int) {
	end := bytes.IndexByte(buf, '\n')
	if end < 0 {
		return nil, 0
	}
	words := fields{bytes.TrimSuffix(buf[:end], carriageReturn)}
	verb, _ := words.next()
	key, _ = words.next()
	size = end + 1
	if place := placeOfLength(verb); place > 0 {
		size += words.guessBlock(place, len(buf)-size)
	}
	return key, size
}

var carriageReturn = []byte{'\r'}

// placeOfLength returns which word after the key is the length of a command's data block, or 0 if it has none.
func placeOfLength(verb []byte) int {
	switch string(verb) {
	case "ms", "ls":
		return 1
	case "set", "add", "replace", "append", "prepend", "cas":
		return 3
	case "lease-set":
		return 4
	}
	return 0
}

// guessBlock returns the size of the data block whose length is the word at a place, up to a limit.
func (f *fields) guessBlock(place, limit int) int {
	var word []byte
	for range place {
		word, _ = f.next()
	}
	length, ok := parseUint32(word)
	if !ok {
		return 0
	}
	return int(min(int64(length)+int64(len("\r\n")), int64(limit)))
}
