package protocol

import "bytes"

// parseGet parses get, gets and lease-get: <key>+. One bad key makes the whole line an
// error.
func (p *Parser) parseGet() {
	keys := p.req.Keys
	if len(p.words.rest) > 2*cap(keys) && bytes.Count(p.words.rest, blank) > cap(keys) {
		// Counting first allocates once, for exactly as many keys as there are.
		if n := p.words.count(); n > cap(keys) {
			keys = make([][]byte, 0, n)
		}
	}
	for {
		key, ok := p.words.next()
		if !ok {
			break
		}
		if !WordKey(key) {
			p.badFormat()
			p.req.Keys = keys[:0]
			return
		}
		keys = append(keys, key)
	}
	p.req.Keys = keys
	if len(keys) == 0 {
		p.badFormat()
		return
	}
	p.req.Key = keys[0]
}

// parseGat parses gat and gats: <exptime> <key>+.
func (p *Parser) parseGat() {
	word, _ := p.words.next()
	rest := p.words
	if _, ok := rest.next(); !ok {
		p.badFormat()
		return
	}
	if p.exptime(word) {
		p.parseGet()
	}
}

// parseLL parses ll: <sign> <key>+.
func (p *Parser) parseLL() {
	word, _ := p.words.next()
	p.req.Sign, _ = parseUint(word)
	if p.req.Sign == 0 {
		p.fail("bad sign", 0)
		return
	}
	p.parseGet()
}
