package plain

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// WarnOfFallingTokens is called by the holder of a lock. The program may not use the token, so even a strict client goes on.
func (s Sender) WarnOfFallingTokens(ctx context.Context) {
	if s.Router.LastMap() == nil {
		_, _ = s.Router.Cluster(ctx) // after an error, the next holder asks
	}
	m := s.Router.LastMap()
	if m != nil && m.Ephemeral && !strings.HasPrefix(m.Cluster, reserved.TestCluster) && !s.counts.warnedOfTokens.Swap(true) {
		_ = s.Warnings.Warn(warning.FallingTokens, s.counts.name, errors.New("the node runs with --ephemeral"))
	}
}

// warnIfNotDurable follows a request. Some programs can bear the loss, so even a strict client goes on.
func (s Sender) warnIfNotDurable(ctx context.Context, key []byte) {
	if s.counts.warnedOfLoss.Load() {
		return
	}
	m := s.Router.LastMap()
	if m == nil || strings.HasPrefix(m.Cluster, reserved.TestCluster) || s.Router.IsDurable(key) || s.counts.warnedOfLoss.Swap(true) {
		return
	}
	s.Router.RereadMap(ctx) // the name may have just been declared
	if s.Router.IsDurable(key) {
		s.counts.warnedOfLoss.Store(false)
		return
	}
	prefix := string(s.Namespace) + string(key[:bytes.IndexAny(key, ":@")+1])
	cure := "run `leasectl durable add " + shellWord(prefix) + "`"
	if m.Ephemeral {
		cure = "give the node a --data-dir, and " + cure
	}
	_ = s.Warnings.Warn(warning.NotDurable, s.counts.name, &warning.Cured{Err: errors.New(prefix + " is not declared"), Cure: cure})
}

func shellWord(text string) string {
	if !strings.ContainsAny(text, "!\"#$&'()*;<>?[\\]`{|}~") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
