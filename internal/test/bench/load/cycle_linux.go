package load

import "strconv"

// stage is one request of a path. A connection sends it for all keys of its batch, and waits for the replies.
type stage struct {
	verb  string
	flags string
	token string // the flag that returns the token of the stage before, if any
	fills bool
	reply kind
}

var (
	leaseMiss = stage{verb: "lg", flags: " v f D", reply: leaseGranted}
	leaseFill = stage{verb: "ls", token: " L", fills: true, reply: fillStored}
	metaCycle = []stage{
		{verb: "md", reply: acknowledged},
		{verb: "mg", flags: " v f c N10", reply: vivified},
		{verb: "ms", token: " C", fills: true, reply: fillStored},
	}
	stagesOf = map[Dialect]map[Path][]stage{
		Lease: {
			Hit:   {{verb: "lg", flags: " v f D", reply: flaggedValue}},
			Cycle: {{verb: "ld", reply: acknowledged}, leaseMiss, leaseFill},
			CycleWithIntent: {
				{verb: "lw", flags: " F U0123456789abcdef", reply: intentOpened}, {verb: "lc", token: " L", reply: acknowledged}, leaseMiss, leaseFill,
			},
		},
		Meta: {Hit: {{verb: "mg", flags: " v f c N10", reply: flaggedValue}}, Cycle: metaCycle, CycleWithIntent: metaCycle},
	}
)

// appendStage appends the next stage of connection i to the generator's output.
func (g *Generator) appendStage(i int) {
	c := &g.conns[i]
	if c.stage == 0 {
		g.chooseKeys(i)
	}
	s := &g.stages[c.stage]
	for n, key := range c.keys {
		g.out = AppendKey(append(append(g.out, s.verb...), ' '), key)
		if s.fills {
			g.out = strconv.AppendUint(append(g.out, ' '), uint64(g.w.Size), 10)
		}
		g.out = append(g.out, s.flags...)
		if s.token != "" {
			g.out = strconv.AppendUint(append(g.out, s.token...), c.check.tokens[n], 10)
		}
		g.out = append(g.out, " O1a2b\r\n"...) // the Go client numbers its requests
		if s.fills {
			g.out = append(append(g.out, Value(key, g.w.Generation, g.w.Size)...), "\r\n"...)
		}
		size := g.w.Size
		if s.reply == vivified {
			size = 0
		}
		c.check.steps = append(c.check.steps, step{s.reply, g.w.Generation, key, size})
	}
	c.check.tokens = c.check.tokens[:0]
	c.stage = (c.stage + 1) % len(g.stages)
}

// chooseKeys picks different keys from a connection's own share, so that no cycle meets the lease of another one.
func (g *Generator) chooseKeys(i int) {
	c := &g.conns[i]
	share := g.w.Keys / uint32(g.w.Conns)
	first, stride := g.random.Uint32N(share), 1+g.random.Uint32N(share/uint32(g.w.Depth))
	c.keys = c.keys[:0]
	for n := range uint32(g.w.Depth) {
		c.keys = append(c.keys, g.w.First+uint32(i)*share+(first+n*stride)%share)
	}
}

// Finish completes the cycles that a run has begun, so that each key has its value again.
func (g *Generator) Finish() error {
	if len(g.stages) < 2 {
		return nil
	}
	defer g.begin()()
	for {
		var finished []int
		for _, i := range g.idle {
			if g.conns[i].stage == 0 {
				finished = append(finished, i)
			} else {
				g.compose(i, g.now)
			}
		}
		g.idle = finished
		if len(g.idle) == len(g.conns) {
			return nil
		}
		if len(g.sent) > 0 {
			if err := g.send(); err != nil {
				return err
			}
		}
		if err := g.round(); err != nil {
			return err
		}
	}
}
