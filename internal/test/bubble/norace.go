//go:build !race

package bubble

func protect() (release func()) { return func() {} }
