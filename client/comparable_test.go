package client

// Types that programs can reach, and that were comparable in the last release. This file does not compile if one is
// not any more.
var (
	_ = isComparable[getOptions]
	_ = isComparable[updateOptions]
)

func isComparable[T comparable]() {}
