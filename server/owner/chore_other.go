//go:build !linux

package owner

import "runtime"

func sleepBriefly() { runtime.Gosched() }
