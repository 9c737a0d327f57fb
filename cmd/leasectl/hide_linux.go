package main

import (
	"os"
	"strings"
	"unsafe"
)

// hideDSNs overwrites the DSNs in the memory that the process list shows to all users. os.Args then has copies.
func hideDSNs() {
	for i := 1; i < len(os.Args); i++ {
		for _, flag := range []string{"--postgres", "--mysql"} {
			if dsn, joined := strings.CutPrefix(os.Args[i], flag+"="); joined || os.Args[i-1] == flag {
				os.Args[i] = strings.Clone(os.Args[i])
				copy(unsafe.Slice(unsafe.StringData(dsn), len(dsn)), strings.Repeat("*", len(dsn)))
			}
		}
	}
}
