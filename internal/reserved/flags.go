package reserved

// The client flags of a typed cache's value say how it is stored. A value without flags is plain JSON of version 0, so programs in
// other languages can store such values.
const (
	FlagMissing     uint32 = 1 << 30       // there is no such row; the value is empty
	FlagCompressed  uint32 = 1 << 29       // see package packed
	FlagVersion     uint32 = 1 << 28       // with a version above 0, to tell it from the flags of other programs
	FlagParts       uint32 = 1 << 27       // see JoinParts
	MaskFingerprint uint32 = 1<<27 - 1<<16 // of the value's type and statement; 0 is none
	MaskVersion     uint32 = 1<<16 - 1

	// CacheFlags are those that only the values of typed caches have. Other clients use the low bits for the type of a value.
	CacheFlags = FlagMissing | FlagVersion | FlagParts | MaskFingerprint
)

// KindSeparators end the kind and the tenant in the key of a typed value. Package keyformat has the rest of that format, and its hash
// would add 200 kB to a program that uses only package client.
const KindSeparators = ":@"

// HasLaterVersion reports whether flags belong to a typed value with a version above the given one.
func HasLaterVersion(flags uint32, version uint16) bool {
	return flags&^(FlagParts|FlagCompressed|MaskFingerprint|MaskVersion) == FlagVersion && uint16(flags) > version
}
