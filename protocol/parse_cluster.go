package protocol

// parseLM parses lm: [m<version>]. It has no key, so b and k are errors.
func (p *Parser) parseLM() {
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		if flag == 'm' {
			p.req.MapVersion, p.req.HasMapVersion = p.u64(flag, arg)
		} else {
			p.badFlag(flag)
		}
	}
	if p.req.Echo.Base64 {
		p.badFlag('b')
	}
	if p.req.Echo.Wants('k') {
		p.badFlag('k')
	}
}

// parseLN parses ln: <name> [h<holder>] [a<position>] [e<ms>] [N] [X]. The name takes the place of the key.
func (p *Parser) parseLN() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'e':
			p.req.LeaseFor = p.millis(flag, arg, p.Limits.MaxLease)
		case 'h':
			p.holder(arg)
		case 'N':
			p.req.Near = p.bare(flag, arg)
		case 'X':
			p.req.Leave = p.bare(flag, arg)
		case 'a':
			p.req.Ack, p.req.HasAck = p.u64(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	if p.req.Leave && p.req.Holder == 0 {
		p.fail("no holder: flag h", 0)
	}
	p.leaseDone()
}
