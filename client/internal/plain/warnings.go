package plain

import (
	"context"
	"errors"
	"strings"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// WarnOfFallingTokens warns once if the node is ephemeral, because the tokens of locks may then fall after a restart. The program may
// not use the token, so even a strict client goes on.
func (s Sender) WarnOfFallingTokens(ctx context.Context) {
	if s.Router.LastMap() == nil {
		_, _ = s.Router.Cluster(ctx) // after an error, the next holder asks
	}
	m := s.Router.LastMap()
	if m != nil && m.Ephemeral && !strings.HasPrefix(m.Cluster, reserved.TestCluster) && !s.counts.warnedOfTokens.Swap(true) {
		_ = s.Warnings.Warn(warning.FallingTokens, s.counts.name, errors.New("the node runs with --ephemeral"))
	}
}
