package protocol

// parseLW parses lw: <key> <flags>*, with exactly one of F and B. With G it is an intent on a tag, which needs F and U.
func (p *Parser) parseLW() {
	r := &p.req
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'e':
			r.LeaseFor = p.millis(flag, arg, p.Limits.MaxIntent)
		case 'F':
			r.FencedWriter = p.bare(flag, arg)
		case 'B':
			r.Bounded = p.bare(flag, arg)
		case 'U':
			p.nonce(arg)
		case 'G':
			r.OnTag = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	if r.FencedWriter == r.Bounded {
		p.fail("give exactly one of F and B", 0)
	}
	p.leaseDone()
	if r.OnTag {
		p.checkTagIntent(r.FencedWriter)
	}
}

// checkTagIntent ends a request with G. good says whether its other flags fit.
func (p *Parser) checkTagIntent(good bool) {
	if !good || p.req.Nonce == nil {
		p.fail("an intent on a tag is fenced (F), and named by its nonce (U)", 0)
	}
	p.checkTag()
}

// checkTag checks the tag that takes the place of the key.
func (p *Parser) checkTag() {
	if p.req.Key != nil && !validTag(p.req.Key) {
		p.req.Key = nil
		p.fail("bad tag", 0)
	}
}

// parseLC parses lc: <key> L<token> and maybe C, or <tag> G U<nonce>.
func (p *Parser) parseLC() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'L':
			p.token(arg)
		case 'U':
			p.nonce(arg)
		case 'G':
			p.req.OnTag = p.bare(flag, arg)
		case 'C':
			p.req.OnlyRows = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	if p.req.OnTag {
		p.leaseDone()
		p.checkTagIntent(!p.req.HasToken && !p.req.OnlyRows)
		return
	}
	if p.req.Nonce != nil {
		p.badFlag('U')
	}
	p.needToken()
	p.leaseDone()
}

// parseLF parses lf: <key> L<token>.
func (p *Parser) parseLF() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		if flag == 'L' {
			p.token(arg)
		} else {
			p.badFlag(flag)
		}
	}
	p.needToken()
	p.leaseDone()
}

// parseLA parses la: <key> L<token> or U<nonce>, and maybe R; or <tag> G U<nonce>.
func (p *Parser) parseLA() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'L':
			p.token(arg)
		case 'U':
			p.nonce(arg)
		case 'R':
			p.req.Restore = p.bare(flag, arg)
		case 'G':
			p.req.OnTag = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	if p.req.HasToken == (p.req.Nonce != nil) {
		p.fail("give exactly one of L and U", 0)
	}
	p.leaseDone()
	if p.req.OnTag {
		p.checkTagIntent(!p.req.Restore)
	}
}
