package owner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients receive these texts after SERVER_ERROR, so a release must not change them.
func TestErrorTextsStay(t *testing.T) {
	for want, err := range map[string]error{
		"unavailable": ErrUnavailable,
		"unavailable: this node does not own the shard":                               ErrNotOwner,
		"unavailable: this node does not own the shard: it has no session at present": ErrNoSession,
		"unavailable: this node does not own the shard: it is being moved":            errMoving,
		"unavailable: the node is stopping":                                           ErrStopping,
		"done in part, repeat it":                                                     ErrPartial,
		"token is of an epoch too far above the current one: no token of this cluster can be so large; look whether the fence row is of this cluster and who has changed it": ErrFuture,
	} {
		require.EqualError(t, err, want)
	}
}
