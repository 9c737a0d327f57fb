package protocol

// parseDelete parses delete: <key> [noreply]. As in memcached, another word behind the key
// is ignored, and the last word counts as noreply even if it is the key. More than the
// three words key, time and noreply are an error, although memcached 1.6.47 accepts them:
// that was an error for decades, and memccapable tests it.
func (p *Parser) parseDelete() {
	if p.words.count() > 3 {
		p.req.NoReply = p.endsInNoReply()
		p.badFormat()
		return
	}
	p.simpleKey(1)
}

// parseTouch parses touch: <key> <exptime> [noreply].
func (p *Parser) parseTouch() {
	if !p.simpleKey(2) {
		return
	}
	word, _ := p.words.next()
	p.exptime(word)
}

// exptime parses an expiry time.
func (p *Parser) exptime(word []byte) bool {
	var ok bool
	if p.req.Exptime, ok = exptime(word); !ok {
		p.fail("invalid exptime argument", 0)
	}
	return ok
}

// parseDelta parses incr and decr: <key> <delta> [noreply].
func (p *Parser) parseDelta() {
	if !p.simpleKey(2) {
		return
	}
	word, _ := p.words.next()
	var ok bool
	if p.req.Delta, ok = memcachedUint64(word); !ok {
		p.fail("invalid numeric delta argument", 0)
	}
}

// simpleKey reads the key of a line, which must have at least so many words.
func (p *Parser) simpleKey(words int) bool {
	if p.words.count() < words {
		p.badFormat()
		return false
	}
	p.req.NoReply = p.endsInNoReply()
	key, _ := p.words.next()
	if !WordKey(key) {
		p.badFormat()
		return false
	}
	p.req.Key = key
	return true
}
