package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestVerifyBar(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := verify.NewState()
		bar := newVerifyBar(&out, s)
		s.Share, s.Report.Same, s.Report.Different, s.Queue = 0.5, 9, 1, make([][]byte, 10)
		bar.update()
		time.Sleep(10 * time.Second)
		bar.update()
		require.Equal(t, "[#####               ]  25 %  10 keys, 1 different, 30s left\n", out.String())
	})
}
