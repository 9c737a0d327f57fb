package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/transport"
)

// shutdown closes the connection without a reply, and later requests are not executed.
func TestShutdown(t *testing.T) {
	s := start(t)
	s.AllowShutdown = true
	f := testExecutor{newExecutor(s, &newRecordingQueue(s.Budget).Queue), t}
	for _, how := range []string{"shutdown", "shutdown graceful", "shutdown g noreply"} {
		f.stopRequested = false
		request := []byte(how + "\r\nset late 0 0 1\r\nx\r\n")
		used, state := f.feed(request, s.Session.Read())
		if how == "shutdown g noreply" { // noreply is one argument too many, and hides the error
			require.Equal(t, transport.ReadMore, state)
			require.Equal(t, "STORED\r\n", string(f.takeReplies()))
			continue
		}
		require.Equal(t, transport.Close, state)
		require.Equal(t, len(how)+2, used)
		require.Empty(t, f.takeReplies())
		select {
		case <-s.ShutdownAsked():
		default:
			require.Fail(t, "the channel is open")
		}
	}
}

func TestShutdownIsNotAllowed(t *testing.T) {
	f := newTestExecutor(t)
	require.Equal(t, "SERVER_ERROR: shutdown not enabled\r\n", string(f.do([]byte("shutdown\r\n"))))
	select {
	case <-f.node.ShutdownAsked():
		require.Fail(t, "the server would have stopped")
	default:
	}
}

// Words may be abbreviated, and numbers have the same ranges as in memcached.
func TestAdminWords(t *testing.T) {
	f := newTestExecutor(t)
	for request, want := range map[string]string{
		"lru t 1 1 1 1":            "OK",
		"lru t 1 1 1 1 more":       "OK",
		"lru t 1 1 1 1_0":          "ERROR",
		"lru t 1 1 1 1.5e0":        "OK",
		"lru t 1 1 1 -0":           "ERROR hot/warm age factors must be greater than 0",
		"lru t 4294967295 1 1 1":   "OK", // the sum overflows, as in memcached
		"lru t 4294967296 1 1 1":   "ERROR",
		"lru m s":                  "OK",
		"lru te 2147483648":        "ERROR",
		"slabs r -1 1":             "BADCLASS invalid src or dst class id",
		"slabs r -2147483649 1":    "CLIENT_ERROR bad command line format",
		"slabs r 39 1":             "NOSPARE source class has no spare pages",
		"slabs r 40 1":             "BADCLASS invalid src or dst class id",
		"slabs a r 0.5":            "OK",
		"slabs a w 3":              "OK",
		"slabs a w 2":              "CLIENT_ERROR automove window too low or too high",
		"slabs a 4294967296":       "CLIENT_ERROR bad command line format",
		"lru_crawler c 1,2,63":     "OK",
		"lru_crawler c 1,64":       "BADCLASS invalid class id",
		"lru_crawler s 1000000":    "OK",
		"lru_crawler t 4294967295": "OK",
		"lru_crawler crawl 1 more": "ERROR",
		"extstore i 5":             "OK",
		"extstore m x":             "ERROR",
		"extstore m 5":             "OK", // the abbreviation of max_sleep
		"extstore m 0.5":           "ERROR",
		"extstore max_f 0.5":       "OK",
		"extstore f 63 1":          "OK",
		"extstore f 63 x":          "ERROR",
		"extstore drop_ 1":         "OK",
	} {
		require.Equal(t, want+"\r\n", string(f.do([]byte(request+"\r\n"))), request)
		require.Empty(t, string(f.do([]byte(request+" noreply\r\n"))), request)
	}
}
