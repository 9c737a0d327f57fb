package peer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestImpatientCallsLeaveASilentNode(t *testing.T) {
	hangs := make(chan struct{})
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		if string(q.Payload) == "hang" {
			<-hangs
		}
		echo(q, r)
	}))
	p := pool(t, Config{Hello: hello("n1"), Address: at(l), times: times{silence: time.Hour}})
	w := make(waiter, 1)
	impatient := func(patience time.Duration) error {
		return p.Call(Call{Node: "n2", Kind: KindRequest, Deadline: time.Now().Add(time.Hour), Patience: patience, Done: w.done})
	}
	require.NoError(t, ask(t, p, "connect").err)
	patient, err := call(p, "n2", "hang", time.Hour)
	require.NoError(t, err)
	require.NoError(t, impatient(40*time.Millisecond))
	require.ErrorIs(t, w.get(t).err, ErrDeadline)
	require.ErrorIs(t, impatient(time.Hour), ErrDeadline, "later ones do not wait")

	close(hangs)
	require.Equal(t, "re hang", patient.get(t).reply)
	require.NoError(t, impatient(time.Hour))
	require.NoError(t, w.get(t).err)
}
