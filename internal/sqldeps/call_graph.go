package sqldeps

import "strings"

// callGraph passes the effects of functions on to all that use them, in linear time.
type callGraph struct {
	objects map[int64]*object
	callers map[string][]*object // by the "name(" in their bodies, in lower case
}

// object is a function, an operator or a relation.
type object struct {
	names   []string // as in Functions
	effects Effects
	users   []*object
}

func (g *callGraph) object(id int64) *object {
	if g.objects[id] == nil {
		g.objects[id] = new(object)
	}
	return g.objects[id]
}

func (g *callGraph) add(id int64, name string, effects Effects, body string) {
	o := g.object(id)
	o.names, o.effects = append(o.names, name), o.effects|effects
	for called := range calledIn(strings.ToLower(body)) {
		o.effects |= advisoryLocks[strings.TrimSuffix(called, "_shared")]
		g.callers[called+"("] = append(g.callers[called+"("], o)
	}
}

// calledIn returns the names before the parentheses of a body in any language. Those in literals count, because they may be executed.
func calledIn(body string) map[string]bool {
	names := make(map[string]bool)
	for {
		before, rest, found := strings.Cut(body, "(")
		if !found {
			return names
		}
		before, quoted := strings.CutSuffix(strings.TrimSpace(before), `"`)
		start := strings.LastIndexFunc(before, func(r rune) bool {
			inName := r == '_' || r > 127 || 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '$'
			return r == '"' || !quoted && !inName
		})
		names[before[start+1:]], body = true, rest
	}
}

func (g *callGraph) functions() Functions {
	for _, o := range g.objects {
		g.spread(o)
	}
	all := make(Functions, len(g.objects))
	for _, o := range g.objects {
		for _, name := range o.names {
			all[name] |= o.effects
		}
	}
	return all
}

func (g *callGraph) spread(from *object) {
	give := func(users []*object) {
		for _, user := range users {
			if from.effects&^user.effects != 0 {
				user.effects |= from.effects
				g.spread(user)
			}
		}
	}
	give(from.users)
	if from.effects&^ChangesSession != 0 { // an IMMUTABLE function may well call a STABLE one
		for _, name := range from.names {
			give(g.callers[strings.ToLower(name)])
		}
	}
}
