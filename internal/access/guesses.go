package access

import (
	"net/netip"
	"slices"
	"sync"
	"time"
)

// An address may try freeGuesses secrets for a user at once, and then one in every guessEvery.
const (
	freeGuesses = 10
	guessEvery  = time.Second
)

// guesses limits how fast secrets are tried. A delay after each failure would not: a client with many connections takes
// every reply that does not come at once for a failure. So beyond the limit the right secret fails, too.
//
// A secret that is repeated counts once. Otherwise a program with an old password would lock out its successor on the same
// machine.
type guesses struct {
	mu sync.Mutex
	of map[guesser]guessed
}

type guesser struct {
	from netip.Addr
	name string
}

type guessed struct {
	paid   time.Time // when all guesses are forgotten
	recent [4]digest // the newest first
}

// Source returns the address by which the client at host:port is limited: for IPv6 its /64, which one machine usually has.
// It is zero for a Unix socket.
func Source(hostport string) netip.Addr {
	at, _ := netip.ParseAddrPort(hostport)
	addr := at.Addr().Unmap()
	if addr.Is6() && !addr.IsLoopback() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}

// exceeded reports whether the attempt must fail without a check.
func (g *guesses) exceeded(a Attempt) bool {
	secret := digestOf(a.Secret)
	g.mu.Lock()
	defer g.mu.Unlock()
	was := g.of[guesser{Source(a.From), a.Name}]
	return time.Until(was.paid) > (freeGuesses-1)*guessEvery && !slices.Contains(was.recent[:], secret)
}

func (g *guesses) add(a Attempt) {
	key, secret := guesser{Source(a.From), a.Name}, digestOf(a.Secret)
	g.mu.Lock()
	defer g.mu.Unlock()
	was := g.of[key]
	if slices.Contains(was.recent[:], secret) {
		return
	}
	copy(was.recent[1:], was.recent[:])
	was.recent[0], was.paid = secret, time.Now().Add(max(time.Until(was.paid), 0)+guessEvery)
	putBounded(&g.of, key, was)
}
