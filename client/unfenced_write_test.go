package client_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/process"
)

type idleFencer struct{}

func (idleFencer) Fence(context.Context, string, uint32, uint64) error { return nil }

func TestAWriteWithoutTheFenceIsLoggedOnce(t *testing.T) {
	bare := func(context.Context, client.Intents) error { return nil }
	for name, test := range map[string]struct {
		fencer client.Fencer
		write  client.WriteFunc
		lines  int
	}{
		"bare":      {idleFencer{}, bare, 1},
		"no Fencer": {nil, bare, 0},
		"failed":    {idleFencer{}, func(context.Context, client.Intents) error { return client.RolledBack(errors.ErrUnsupported) }, 0},
		"Guards": {idleFencer{}, func(_ context.Context, in client.Intents) error {
			require.NotEmpty(t, in.Guards())
			return nil
		}, 0},
		"All and NewIntents": {idleFencer{}, func(_ context.Context, in client.Intents) error {
			_, err := client.NewIntents(in.All()...)
			return err
		}, 0},
		"OpenAnnounced": {idleFencer{}, func(ctx context.Context, in client.Intents) error {
			_, err := in.OpenAnnounced(ctx)
			return err
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var log process.Output
			c := clienttest.Start(t).Client(client.Options{Fencer: test.fencer, Strict: true, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			for _, options := range [][]client.UpdateOption{nil, nil, {client.WithTags("tag")}} {
				err := c.Update(t.Context(), []string{"account:7"}, test.write, options...)
				require.Equal(t, name == "failed", err != nil, err)
			}
			require.Equal(t, test.lines, strings.Count(log.String(), "if it has written"), log.String())
			require.NotContains(t, log.String(), "account:7")
			require.Empty(t, c.Stats().Warnings)
		})
	}
}
