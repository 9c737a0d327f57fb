package connector

import (
	"errors"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// The advice for statements that the connector itself refuses. Operators see it in `leasectl top` and on the dashboard.
const (
	adviceWrapper  = "an unknown wrapper lies between the connector and the driver: put it around the connector, or set Options.TransparentWrappers"
	adviceType     = "only the driver can scan the type of a column: cast it to a built-in type"
	adviceArgument = "an argument is a sql.NamedArg, a map, or a struct without a method Value: pass a plain value"
	adviceResult   = "a result exceeds 512 KiB, or has an unusual type: select fewer rows or columns"
)

// advise passes the result of a derivation to the statistics, once.
func (s *sightings) advise(k *kind, accepted *sqldeps.Statement, err error) {
	if s.advised.Load() {
		return
	}
	if why, refused := errors.AsType[*sqldeps.Refusal](err); refused {
		k.payoff.Advise(why.Reason + ": " + why.Cure) // a later attempt may succeed
	} else if accepted != nil {
		k.payoff.Advise(accepted.Advice())
		s.advised.Store(true)
	}
}
