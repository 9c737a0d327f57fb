package protocol

import "time"

// Limits of the wire that cannot be configured, in bytes.
const (
	MaxKey        = 250 // of a key as written; with b, of its base64 text
	MaxOpaque     = 31  // of an opaque, without the letter O
	MaxTag        = 64  // of a tag
	MaxTags       = 8   // tags of one fill
	MaxTagIntents = 16  // open or in doubt, in one shard
	MaxNonce      = 32  // of the nonce of an intent
)

// maxLength is the longest data block that a line may announce: memcached reads lengths as
// 32-bit signed numbers and adds two. A larger number is no length, so the parser skips no
// data block behind it.
const maxLength = 1<<31 - 1 - 2

// Limits bound what a Parser accepts. A zero field means the default in
// brackets.
type Limits struct {
	MaxBody    int           // bytes of a data block [1 MiB]; a longer one is rejected and skipped
	MaxLine    int           // bytes of a line without its end [2048]; a longer one ends the connection
	MaxGetLine int           // the same for lines of get, gets, gat, gats and lease-get [1 MiB]
	MaxLease   time.Duration // longest e of lg and ln [60 s]; more is cut to it
	MaxWait    time.Duration // longest w of lg [60 s]; more is cut to it
	MaxIntent  time.Duration // longest e of lw [60 s]; more is cut to it
}

func (l *Limits) fill() {
	setDefault(&l.MaxBody, 1<<20)
	setDefault(&l.MaxLine, 2048)
	setDefault(&l.MaxGetLine, 1<<20)
	l.MaxBody = min(l.MaxBody, maxLength)
	setDefault(&l.MaxLease, time.Minute)
	setDefault(&l.MaxWait, time.Minute)
	setDefault(&l.MaxIntent, time.Minute)
}

func setDefault[T int | time.Duration](limit *T, value T) {
	if *limit <= 0 {
		*limit = value
	}
}
