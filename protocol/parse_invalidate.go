package protocol

// parseLD parses ld: <key> <flags>*.
func (p *Parser) parseLD() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'S':
			p.req.StaleFor, _ = p.u32(flag, arg)
		case 'C':
			p.req.OnlyRows = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	p.leaseDone()
}

// parseLT parses lt: <tag>. The tag takes the place of the key.
func (p *Parser) parseLT() {
	p.parseLP()
	p.checkTag()
}

func (p *Parser) parseLP() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch {
		case flag == 'p':
			p.req.Peek = p.bare(flag, arg)
		case flag == 'C' && p.req.Verb == VerbLP:
			p.req.OnlyRows = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	p.leaseDone()
}
