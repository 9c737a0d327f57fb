//go:build !linux

package owner

func sleepBriefly() {}
