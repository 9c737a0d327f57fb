package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestCertificatesCountWhileTheyAreInUse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, end := new(Server), time.Now().Add(time.Hour)
		old := s.clientCerts.open("shop", end)
		time.Sleep(2 * certificateMemory)
		s.clientCerts.close(s.clientCerts.open("shop", end.Add(time.Hour)))
		require.Len(t, s.ClientCertificates(), 2, "one instance still has the old one")
		s.clientCerts.close(old)
		require.Len(t, s.ClientCertificates(), 1)
		time.Sleep(2 * certificateMemory)
		require.Empty(t, s.ClientCertificates())

		for i := range 2 * maxClientCertificates {
			s.clientCerts.open(fmt.Sprint(i), end.Add(-time.Duration(i)))
		}
		require.Len(t, s.clientCerts.uses, maxClientCertificates)
		require.Equal(t, fmt.Sprint(2*maxClientCertificates-1), s.ClientCertificates()[0].Subject)
	})
}
