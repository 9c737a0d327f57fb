package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestInvalidateSaysWhatItDropped(t *testing.T) {
	w := &fencedWorld{Process: process.Start(t, process.Options{DataDir: process.DataDir(t)}), t: t}
	require.Equal(t, "STORED", w.send("set list:art%20supplies 0 0 1\r\nx"))
	invalidate := func(key string) string {
		code, out, errs := leasectl(t, "invalidate", key, "--server", w.Admin)
		require.Zero(t, code, errs)
		return out
	}
	require.Regexp(t, `none was cached\n.* as "list:art%20supplies"`, invalidate("list:art supplies"))
	require.Regexp(t, `dropped\n$`, invalidate("list:art%20supplies"))
	require.Regexp(t, `none was cached\n$`, invalidate("list:art%20supplies"))

	const asInPsql = "account:0b9f6a3e-52c1-4d7e-8a40-c3d2e1f0ab17"
	for _, key := range []string{"account:0b9f6a3e52c14d7e8a40c3d2e1f0ab17", "account:0b9f6a3e52c14d7e8a40c3d2e1f0ab17,true"} {
		require.Regexp(t, `none was cached\n$`, invalidate(asInPsql))
		require.Equal(t, "STORED", w.send("set "+key+" 0 0 1\r\nx"))
		require.Contains(t, invalidate(asInPsql), `The key "`+key+`" has a value`)
		require.Regexp(t, `dropped\n$`, invalidate(key))
	}
}
