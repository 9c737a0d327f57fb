package transport

import (
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// exhausted is a listener without free descriptors, which is closed after some attempts.
type exhausted struct {
	net.Listener
	attempts int
}

func (e *exhausted) Accept() (net.Conn, error) {
	if e.attempts--; e.attempts < 0 {
		return nil, net.ErrClosed
	}
	return nil, syscall.EMFILE
}

func TestAcceptErrorsAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	tr := &Transport{ctx: t.Context(), host: start(t, time.Minute).host, Options: Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	tr.acceptAll(&exhausted{attempts: 3})
	require.Equal(t, 1, strings.Count(log.String(), "\n"), log.String())
	require.Contains(t, log.String(), `"cannot accept a connection; retrying" error="too many open files"`+"\n")
}
