//go:build !linux

package main

func hideDSNs() {}
