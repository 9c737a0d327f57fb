package certs

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Token lets a new node get its certificate from a node that has the authority's key. Its text is
//
//	lcjoin1.<SHA-256 of the authority's certificate>.<grant>.<secret>
//
// The hash shows the new node that it has reached the right cluster, before it sends the secret. The
// secret is derived from the authority's key and the rest of the text, so nodes store nothing about
// tokens. The cost: a token works until it expires, not only once.
type Token struct {
	text  string
	hash  string
	grant grant
}

// grant is the certificate that a token is good for.
type grant struct {
	Name    string        `json:"n"`
	Hosts   []string      `json:"h"`
	Life    time.Duration `json:"l"`
	Expires int64         `json:"e"` // of the token, in Unix time
}

const tokenVersion = "lcjoin1"

var tokenEncoding = base64.RawURLEncoding

func hashOf(c *x509.Certificate) string { return fmt.Sprintf("%x", sha256.Sum256(c.Raw)) }

// Token returns the text of a token that expires after ttl, for the certificate of a node.
func (a *Authority) Token(node Subject, life, ttl time.Duration) (string, error) {
	return a.tokenFor(grant{node.Name, node.Hosts, life, time.Now().Add(ttl).Unix()})
}

func (a *Authority) tokenFor(g grant) (string, error) {
	data, err := json.Marshal(g)
	if err != nil {
		return "", err
	}
	key, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return "", err
	}
	public := tokenVersion + "." + hashOf(a.cert) + "." + tokenEncoding.EncodeToString(data)
	secret, err := hkdf.Key(sha256.New, key, nil, public, sha256.Size)
	return public + "." + tokenEncoding.EncodeToString(secret), err
}

// ParseToken checks the form of a token. Its error has nothing of the text.
func ParseToken(text string) (*Token, error) {
	parts := strings.Split(text, ".")
	if len(parts) == 4 && parts[0] == tokenVersion && len(parts[3]) == tokenEncoding.EncodedLen(sha256.Size) {
		t := &Token{text: text, hash: parts[1]}
		if data, err := tokenEncoding.DecodeString(parts[2]); err == nil && json.Unmarshal(data, &t.grant) == nil {
			return t, nil
		}
	}
	return nil, errors.New("not a join token: copy the whole line that `leasectl ca token` prints")
}

// String omits the secret.
func (t *Token) String() string { return "join token of " + t.grant.Name }

func (t *Token) checkExpiry() error {
	if end := time.Unix(t.grant.Expires, 0); time.Now().After(end) {
		return fmt.Errorf("the join token expired at %s: make a new one with `leasectl ca token`", end.UTC().Format(time.RFC3339))
	}
	return nil
}

// redeem returns the certificate that a token grants, for a key in PKIX form.
func (a *Authority) redeem(text string, publicKey []byte) (*x509.Certificate, error) {
	t, err := ParseToken(text)
	if err != nil {
		return nil, err
	}
	if want, err := a.tokenFor(t.grant); err != nil || !hmac.Equal([]byte(want), []byte(text)) {
		return nil, errors.New("the join token was not made with this node's ca.key")
	}
	if err := t.checkExpiry(); err != nil {
		return nil, err
	}
	key, err := x509.ParsePKIXPublicKey(publicKey)
	if err != nil {
		return nil, err
	}
	return a.sign(Subject{RoleNode, t.grant.Name, t.grant.Hosts}, key, t.grant.Life)
}
