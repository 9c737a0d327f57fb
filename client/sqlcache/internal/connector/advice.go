package connector

import (
	"errors"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// Obstacle is a reason why a query is not cached that has nothing to do with its SQL. It appears in the
// program's log, in `leasectl top` and on the dashboard.
type Obstacle struct {
	cause  warning.Cause
	advice string // for the statistics
}

// NewObstacle returns an Obstacle whose warnings are counted under name.
func NewObstacle(name, reason, cure string) *Obstacle {
	return &Obstacle{
		cause:  warning.Cause{Name: name, Message: "a query is not cached, because " + reason, Cure: cure},
		advice: reason + ": " + cure,
	}
}

var (
	unscannableColumn = NewObstacle("column type", "only the driver can scan the type of a column", "cast it to a built-in type")
	unusableArgument  = NewObstacle("argument", "an argument cannot be part of a cache key",
		"pass a plain value, or one whose method Value succeeds; maps, ranges, other structs and sql.NamedArg are not supported")
	unstorableResult = NewObstacle("result", "its result exceeds 512 KiB, or has an unusual type", "select fewer rows or columns")
)

// adviceWrapper is not an Obstacle, because the front end logs it once for all statements.
const adviceWrapper = "an unknown wrapper lies between the connector and the driver: " +
	"put it around the connector, or set Options.TransparentWrappers"

var errSeeTop = errors.New("`leasectl top` shows the statement of this kind")

// reportObstacle puts an obstacle into the statistics of a kind, and logs it the first time. detail must
// not contain the value of an argument. A strict client does not fail, because correct programs have
// such queries.
func (k *Connector) reportObstacle(of *kind, o *Obstacle, detail error) {
	of.payoff.Advise(o.advice)
	if _, isLogged := of.obstacles.LoadOrStore(o, nil); !isLogged {
		_ = k.hooks.Warnings.Warn(&o.cause, of.Name, detail)
	}
}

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
