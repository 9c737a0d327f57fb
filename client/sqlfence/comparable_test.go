package sqlfence

// A Fence was comparable in the last release. This file does not compile if it is not any more.
var _ = isComparable[Fence]

func isComparable[T comparable]() {}
