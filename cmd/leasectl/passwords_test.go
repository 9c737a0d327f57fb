package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoErrorRepeatsThePasswordInAnAddress(t *testing.T) {
	for _, line := range []string{
		"status --server http://ann:secret@localhost:1",
		"status --server secret,secret@localhost:1",
		"status ann:secret@localhost:1",
		"bench --addr ann:secret@localhost",
		"fence install postgres://ann:secret@localhost:1/shop",
	} {
		var said strings.Builder
		require.Equal(t, 2, run(t.Context(), strings.Fields(line), &said, &said), line)
		require.Contains(t, said.String(), "xxxxx@localhost")
		require.NotContains(t, said.String(), "secret")
	}
}

func TestNoErrorRepeatsThePasswordInAMisplacedDSN(t *testing.T) {
	for _, dsn := range []string{
		"app:secret@tcp(localhost:1)/shop", "app:my secret@localhost:1/shop", "postgres://app:my secret@localhost:1/shop", "port=1 password=my secret",
		"app:secret@/shop",
	} {
		for _, verb := range []string{"verify", "follow install", "follow run --postgres postgres://localhost:1/shop"} {
			var said strings.Builder
			require.Equal(t, 2, run(t.Context(), append(strings.Fields("--server localhost:1 "+verb), dsn), &said, &said), said.String())
			require.NotContains(t, said.String(), "secret")
		}
		for _, flag := range []string{"-postgres=", "--timeout=", "--postgres ", "--print=", "--output="} {
			var said strings.Builder
			require.Equal(t, 2, run(t.Context(), []string{"fence", "install", flag + dsn}, &said, &said), said.String())
			require.NotContains(t, said.String(), "secret")
		}
	}
}

func TestAnErrorWithoutItsPasswordStillNamesTheFlagOrCommand(t *testing.T) {
	for want, args := range map[string][]string{
		`unknown command "port=x password=xxxxx" for "leasectl"`: {`port=x password=se"c\ret user=u`},
		`invalid argument "xxxxx@c" for "--limit" flag`:          {"leases", "--limit", "a:secret@c"},
		`invalid argument "xxxxx@c" for "--timeout" flag`:        {"status", "--timeout", `1:secret" for "x@c`},
	} {
		var said strings.Builder
		require.Equal(t, 2, run(t.Context(), args, &said, &said), said.String())
		require.Equal(t, "leasectl: "+want+"\n", said.String())
	}
}
