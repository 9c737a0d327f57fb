package stats

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestCertificatesCountWhileTheyAreInUse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, end := new(Certificates), time.Now().Add(time.Hour)
		old := s.Open("shop", end)
		time.Sleep(2 * certificateMemory)
		s.Close(s.Open("shop", end.Add(time.Hour)))
		require.Len(t, s.First(), 2, "one instance still has the old one")
		s.Close(old)
		require.Len(t, s.First(), 1)
		time.Sleep(2 * certificateMemory)
		require.Empty(t, s.First())

		for i := range 2 * maxClientCertificates {
			s.Open(fmt.Sprint(i), end.Add(-time.Duration(i)))
		}
		require.Len(t, s.uses, maxClientCertificates)
		require.Equal(t, fmt.Sprint(2*maxClientCertificates-1), s.First()[0].Subject)
	})
}
