package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/owner"
)

// Any number of distinct tags may be invalidated: here more than 64 MiB have room for.
// Values with other tags stay.
func TestManyTagsVoidOnlyTheirValues(t *testing.T) {
	p := dial(t, start(t, nil))
	const values, tags, batch = 50, 100_000, 1000
	for i := range values {
		token := p.lease(fmt.Sprint("k", i))
		p.send(fmt.Sprintf("ls k%d 1 L%s Gmine Gtag%d\nx\n", i, token, 2*tags*(i%2)+i))
		p.expect("HD")
	}
	bumped := regexp.MustCompile("^HD L")
	for i := 0; i < tags; i += batch {
		var lines strings.Builder
		for n := range batch {
			fmt.Fprintf(&lines, "lt tag%d\n", i+n)
		}
		p.send(lines.String())
		for range batch {
			require.Regexp(t, bumped, p.line())
		}
	}
	for i := range values {
		p.send(fmt.Sprintf("get k%d\n", i))
		if i%2 == 1 {
			p.expect(fmt.Sprintf("VALUE k%d 0 1", i), "x")
		}
		p.expect("END")
	}
}

func TestInvalidNamesOfOperatorsLeaveNoEvent(t *testing.T) {
	s := start(t, nil)
	for _, name := range []string{"", strings.Repeat("x", 300), strings.Repeat("x", 20_000)} {
		_, err := s.InvalidateTag(t.Context(), []byte(name))
		require.Error(t, err)
		require.Error(t, s.FlushPrefix(t.Context(), name))
	}
	events, _, _ := s.Events(0, owner.EventFilter{}, 10)
	require.Empty(t, events)
}
