package access

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// Hash is what is stored of a secret: PBKDF2 with HMAC-SHA-256. Unlike Argon2 it needs no memory, which a client
// without a login could otherwise make the node spend beyond its limit.
type Hash struct {
	Rounds int    `json:"rounds"`
	Salt   string `json:"salt"`
	Sum    string `json:"sum"` // hexadecimal
}

const (
	// chosenRounds is OWASP's figure for passwords.
	chosenRounds = 600_000
	// generatedRounds is enough for 130 random bits, which cannot be guessed however fast the hash is.
	generatedRounds = 1

	minSecret, maxSecret = 12, 1024
)

// NewSecret returns a random secret and its hash.
func NewSecret() (string, Hash) {
	secret := rand.Text()
	return secret, newHash(secret, generatedRounds)
}

// HashSecret hashes a secret that a person has chosen, which takes about a tenth of a second. The error says what is
// wrong with the secret.
func HashSecret(secret string) (Hash, error) {
	if len(secret) < minSecret || len(secret) > maxSecret || strings.ContainsAny(secret, "\r\n\x00") {
		return Hash{}, fmt.Errorf("a secret is one line of %d to %d bytes", minSecret, maxSecret)
	}
	return newHash(secret, chosenRounds), nil
}

func newHash(secret string, rounds int) Hash {
	h := Hash{Rounds: rounds, Salt: rand.Text()}
	h.Sum = h.of(secret)
	return h
}

// of hashes the digest of the secret, because HMAC pads its key with zeros: "a" and "a\x00" would be the same secret.
func (h Hash) of(secret string) string {
	d := digestOf(secret)
	sum, err := pbkdf2.Key(sha256.New, string(d[:]), []byte(h.Salt), h.Rounds, sha256.Size)
	if err != nil {
		panic(err) // only for other lengths of key and salt
	}
	return hex.EncodeToString(sum)
}

func (h Hash) generated() bool { return h.Rounds == generatedRounds }

func (h Hash) matches(secret string) bool {
	return subtle.ConstantTimeCompare([]byte(h.of(secret)), []byte(h.Sum)) == 1
}

// digest is a fast hash, for memory only. The time of a comparison of digests says nothing about the texts.
type digest [sha256.Size]byte

func digestOf(parts ...string) digest {
	var all []byte
	for _, p := range parts {
		all = append(binary.AppendUvarint(all, uint64(len(p))), p...)
	}
	return sha256.Sum256(all)
}
