package forward

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
)

// The owner dates repeated removals by the deadline. Without it, a stall would make them seem newer than a newer value.
func TestALocalCallHasItsDeadline(t *testing.T) {
	deadlines := make(chan time.Time)
	n := new(Node)
	n.ID = "n1"
	n.ServeLocal = func(request internode.Request, _ internode.Done) { deadlines <- request.Deadline }
	deadline := time.Now().Add(time.Second)
	n.ask("n1", 0, deadline)
	require.Equal(t, deadline, <-deadlines)
}
