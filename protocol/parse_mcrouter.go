package protocol

// parseLeaseSet parses mcrouter's lease-set:
// <key> <token> <flags> <exptime> <bytes> [noreply]. As with set, if the length is valid,
// the data block is skipped after any other error. (Its lease-get is a get.)
func (p *Parser) parseLeaseSet() {
	line := p.words
	p.leaseSetWords()
	p.checkKey(line, 3, 0)
}

func (p *Parser) leaseSetWords() {
	r := &p.req
	hidden := p.endsInNoReply()
	p.plainKey()
	token, _ := p.words.next()
	flags, _ := p.words.next()
	expires, _ := p.words.next()
	if !p.blockLength() {
		p.badFormat()
		return
	}
	r.NoReply = hidden
	r.Token, r.HasToken = memcachedUint64(token)
	if !r.HasToken {
		p.fail("bad lease_id", 0)
	}
	var okFlags bool
	r.ClientFlags, okFlags = Uint32(flags)
	var okExp bool
	r.Exptime, okExp = exptime(expires)
	if r.Key == nil || !okFlags || !okExp {
		p.badFormat()
	}
}
