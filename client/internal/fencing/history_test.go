package fencing

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// told is a Historian that counts its questions.
type told struct {
	history   string
	err       error
	questions int
}

func (h *told) History(context.Context) (string, error) {
	h.questions++
	return h.history, h.err
}

func TestEachNewHistoryCountsOnce(t *testing.T) {
	server := new(told)
	w := failoverWatch{historian: server}
	for i, step := range []struct {
		told
		isNew bool
	}{
		{told{err: errors.New("an outage at the start")}, false}, {told{history: "a"}, false}, {told{history: "a"}, false},
		{told{err: errors.New("an outage")}, false}, {told{}, false}, {told{}, false}, {told{history: "b"}, true}, {told{history: "b"}, false},
		{told{history: "a"}, true},
	} {
		*server = step.told
		require.Equal(t, step.isNew, w.hasNewHistory(t.Context()), "step %d", i)
	}
}

func TestAServerThatNeverTellsIsAskedRarely(t *testing.T) {
	const checksOfADay = 24 * longestPause
	server := &told{err: errors.New("not supported")}
	w := failoverWatch{historian: server}
	for range checksOfADay {
		require.False(t, w.hasNewHistory(t.Context()))
	}
	require.Less(t, server.questions, 40)

	*server = told{history: "a"}
	for range longestPause + 1 {
		require.False(t, w.hasNewHistory(t.Context()))
	}
	server.history = "b"
	require.True(t, w.hasNewHistory(t.Context()))
}
