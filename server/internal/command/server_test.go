package command_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/internal/command"
	"github.com/leasecache/leasecache/shard/single"
)

// These tests run in a whole server. Only this external test package may import it.
func TestMain(m *testing.M) {
	command.NewServer = func(t testing.TB, keeper *single.Keeper, memory int64, maxItem int) (internode.Conversation, func()) {
		s, err := server.New(server.Config{
			Listen: "127.0.0.1:0", Memory: memory, MaxItem: maxItem, Version: "test", Keeper: keeper, Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(t, err)
		return s.Host().Conversation(), func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			require.NoError(t, s.Stop(ctx))
		}
	}
	goleak.VerifyTestMain(m)
}
