package tick

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestPeriodsCoincide(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(123 * time.Millisecond)
		time.Sleep(Next(500 * time.Millisecond))
		for _, every := range []time.Duration{50, 125, 250, 500} {
			require.Equal(t, every*time.Millisecond, Next(every*time.Millisecond))
		}
		time.Sleep(30 * time.Millisecond)
		require.Equal(t, 20*time.Millisecond, Next(50*time.Millisecond))
	})
}
