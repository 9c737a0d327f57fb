package protocol

const noReply = "noreply"

// parseStore parses set, add, replace, append, prepend and cas:
// <key> <flags> <exptime> <bytes> [<cas>] [noreply]. The checks have memcached's order:
// without a valid length, no data block is skipped, and noreply has no effect. With one,
// noreply also hides errors.
func (p *Parser) parseStore() {
	line, behind := p.words, 0
	if p.req.Verb == VerbCAS {
		behind = 1
	}
	p.storeWords()
	p.checkKey(line, 2, behind)
}

func (p *Parser) storeWords() {
	hidden := p.endsInNoReply()
	p.plainKey()
	// flags and exptime are parsed from their first byte on, not as words: white space may
	// stand before the number, even if that is in the next word.
	flags := p.words.rest
	p.words.next()
	expires := p.words.rest
	p.words.next()
	if !p.blockLength() {
		p.badFormat()
		return
	}
	p.req.NoReply = hidden
	clientFlags, okFlags := Counter(flags)
	exp, okExp := looseExptime(expires)
	p.req.ClientFlags, p.req.Exptime = uint32(clientFlags), exp
	if p.req.Key == nil || !okFlags || !okExp {
		p.badFormat()
	}
	if p.req.Verb == VerbCAS {
		word, _ := p.words.next()
		p.req.CompareCAS, p.req.HasCompareCAS = memcachedUint64(word)
		if !p.req.HasCompareCAS {
			p.badFormat()
		}
	}
}

// endsInNoReply reports whether noreply is the last word that memcached reads.
func (p *Parser) endsInNoReply() bool { return string(p.words.last(maxWords-1)) == noReply }

// plainKey reads the next word as the key, if it is valid.
func (p *Parser) plainKey() {
	if key, _ := p.words.next(); WordKey(key) {
		p.req.Key = key
	}
}

// blockLength reads the next word as the length of the data block.
func (p *Parser) blockLength() bool {
	word, found := p.words.next()
	if !found {
		return false
	}
	n, ok := Int32(word)
	if !ok || n < 0 || n > maxLength {
		p.bodyLen = badLength
		return false
	}
	p.bodyLen = int(n)
	return true
}
