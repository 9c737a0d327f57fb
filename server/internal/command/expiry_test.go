package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Applications write dates after 2038, and dates in milliseconds. These are more than 32 bits.
func TestDistantExpiryTimes(t *testing.T) {
	f := newTestExecutor(t)
	for _, at := range []string{"2147483648", "4102444800", "4133980799", "4294967296", "4294967297", "1797957761000", "9223372036854775807"} {
		for _, c := range []struct{ request, reply string }{
			{"set k 0 AT 1\r\n1\r\n", "STORED"}, {"replace k 0 AT 1\r\n1\r\n", "STORED"}, {"touch k AT\r\n", "TOUCHED"},
			{"gat AT k\r\n", "VALUE k 0 1\r\n1\r\nEND"}, {"mg k TAT\r\n", "HD"}, {"ms k 1 TAT\r\n1\r\n", "HD"},
			{"ma k TAT D0\r\n", "HD"}, {"flush_all AT\r\n", "OK"},
		} {
			request := strings.Replace(c.request, "AT", at, 1)
			require.Equal(t, c.reply+"\r\n", string(f.do([]byte(request))), request)
			reply := string(f.do([]byte("mg k t\r\n")))
			var left int64
			_, err := fmt.Sscanf(reply, "HD t%d", &left)
			require.NoError(t, err, "%s%s", request, reply)
			require.Greater(t, left, int64(365*24*60*60), request)
		}
		f.do([]byte("delete k\r\n"))
		token := tokenOf(t, string(f.do([]byte("lg k\r\n"))))
		f.do([]byte("ls k 1 L" + token + " T" + at + "\r\n1\r\n"))
		require.Equal(t, "HD s1\r\n", string(f.do([]byte("mg k s\r\n"))), at)
	}
}

// pylibmc sends a negative time without its sign, in 32 bits. Django uses -1 for "do not cache".
func TestNegativeExpiryTimesInUnsignedForm(t *testing.T) {
	f := newTestExecutor(t)
	do := func(request string) string { return string(f.do([]byte(request))) }
	for _, at := range []string{"4294967295", "4294967196", "4133980800"} {
		for _, c := range []struct {
			present bool
			request string
		}{
			{false, "set k 0 AT 1\r\n1"}, {false, "add k 0 AT 1\r\n1"}, {true, "replace k 0 AT 1\r\n1"}, {true, "cas k 0 AT 1 7\r\n1"},
			{true, "touch k AT"}, {true, "gat AT k"}, {true, "gats AT k"}, {true, "flush_all AT"},
			{true, "mg k TAT"}, {false, "mg k NAT"}, {true, "ms k 1 TAT\r\n1"}, {false, "ms k 1 MA NAT\r\n1"},
			{true, "md k I TAT"}, {true, "ma k TAT"}, {false, "ma k NAT"},
			{false, "ls k 1 LEASE TAT\r\n1"}, {false, "lease-set k TOKEN 0 AT 1\r\n1"},
		} {
			// It has the effect of the negative time itself.
			var replies [2]string
			for i, exptime := range []string{"-1", at} {
				do("delete k\r\n")
				request := strings.Replace(c.request, "AT", exptime, 1) + "\r\n"
				if c.present {
					require.Equal(t, "HD\r\n", do("ms k 1 E7\r\n1\r\n"))
				} else if request[0] == 'l' {
					token := tokenOf(t, do("lg k\r\n"))
					request = strings.NewReplacer("LEASE", "L"+token, "TOKEN", token).Replace(request)
				}
				replies[i], _, _ = strings.Cut(do(request), " ")
				require.NotContains(t, replies[i], "ERROR", request)
				require.Equal(t, "END\r\n", do("get k\r\n"), request)
			}
			require.Equal(t, replies[0], replies[1], c.request)
		}
	}
}
