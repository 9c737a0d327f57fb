package access

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestGrants(t *testing.T) {
	var gs Grants
	for _, text := range []string{"read=a:", "write,intend=a:x=", "administer=b:", "invalidate"} {
		var g Grant
		require.NoError(t, g.UnmarshalText([]byte(text)))
		require.Equal(t, text, g.String())
		gs = append(gs, g)
	}
	for key, want := range map[string]string{
		"": "invalidate", "a": "invalidate", "A:1": "invalidate", "a:": "read,invalidate", "a:x=1": "read,write,invalidate,intend",
		"b:1": "read,write,invalidate,intend,administer",
	} {
		require.Equal(t, want, gs.On([]byte(key)).String(), key)
	}
	for text, want := range map[string]string{
		"": "not a right", "read,=a": "not a right", "read=": "empty prefix", "read,fence=a": "by itself", "read=a:*": "not a pattern",
		"read=a b": "without spaces", "read=a\x1b": "without spaces", "read=\xff": "without spaces",
	} {
		require.ErrorContains(t, new(Grant).UnmarshalText([]byte(text)), want, text)
	}
}

// directory returns one with the users of a file, if there are any, and its log.
func directory(t *testing.T, file string) (*Directory, *strings.Builder) {
	if file != "" {
		file = writeUsers(t, file)
	}
	log := new(strings.Builder)
	d, err := Open(file, Options{}, slog.New(slog.NewTextHandler(log, nil)))
	require.NoError(t, err)
	return d, log
}

func follow(t *testing.T, d *Directory, doc Document) {
	text, err := Edit("", func(into *Document) error { *into = doc; return nil })
	require.NoError(t, err)
	d.Follow(d.Table().version+1, text, true)
}

func reader(secrets ...Hash) Document {
	return Document{Users: map[string]User{"ann": {Grants{{Read, "a:"}}, secrets}}}
}

func ann(from, secret string) Attempt { return Attempt{from + ":1", "ann", secret} }

// cheap is a hash of a chosen secret that takes no time.
func cheap(secret string) Hash { return newHash(secret, 2) }

// The sum is that of Python's hashlib. Data directories have such documents.
func TestStoredDocumentIsRead(t *testing.T) {
	d, _ := directory(t, "")
	d.Follow(1, `{"users":{"ann":{"grants":["read=a:"],"secrets":[{"rounds":2,"salt":"salt","sum":"882a10fc09755eaaf2929755bff6c59611422da351b948773ab621a830c8b678"}]}}}`, true)
	require.Equal(t, Grants{{Read, "a:"}}, d.LogIn(t.Context(), ann("10.0.0.1", "right")).Grants)
}

func TestOnlyTheFirstLoginNeedsASlowHash(t *testing.T) {
	d, _ := directory(t, "")
	follow(t, d, reader(cheap("new"), cheap("old")))
	for _, secret := range []string{"old", "new"} {
		require.Nil(t, d.Recognize(ann("10.0.0.1", secret)))
		require.NotNil(t, d.LogIn(t.Context(), ann("10.0.0.1", secret)))
		require.NotNil(t, d.Recognize(ann("10.0.0.2", secret)))
	}
	require.False(t, cheap("a").matches("a\x00"))
}

func TestFailedLoginsLookAlike(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, log := directory(t, "")
		follow(t, d, reader(cheap("right")))
		for _, a := range []Attempt{ann("10.0.0.1", "hunter2"), ann("10.0.0.1", ""), {"10.0.0.1:1", "hunter2", "ann"}} {
			began := time.Now()
			require.Nil(t, d.LogIn(t.Context(), a))
			require.Equal(t, failureDelay, time.Since(began))
		}
		require.Equal(t, 3, strings.Count(log.String(), "login failed"))
		require.NotContains(t, log.String(), "hunter2")
	})
}

func TestGuessesAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, _ := directory(t, "ann:right\nbob:right")
		for range 100 {
			require.Nil(t, d.Recognize(ann("[2001:db8::1]", "old")))
		}
		require.NotNil(t, d.Recognize(ann("[2001:db8::1]", "right")), "one old password is no guessing")
		for i := range 100 {
			require.Nil(t, d.Recognize(ann(fmt.Sprintf("[2001:db8::%d]", i), fmt.Sprint(i))))
		}
		require.Nil(t, d.Recognize(ann("[2001:db8::1]", "right")))
		require.NotNil(t, d.Recognize(ann("[2001:db9::1]", "right")))
		require.NotNil(t, d.Recognize(Attempt{"[2001:db8::1]:1", "bob", "right"}))
		time.Sleep(guessEvery)
		require.NotNil(t, d.Recognize(ann("[2001:db8::1]", "right")))

		secret, hash := NewSecret()
		follow(t, d, reader(hash, cheap("other")))
		require.Nil(t, d.Recognize(ann("[2001:db8::1]", "right")), "the cluster's user hides the file's")
		require.NotNil(t, d.Recognize(ann("[2001:db8::1]", secret)), "a generated secret is never locked out")
	})
}

func TestLoginEndsWithItsSecret(t *testing.T) {
	d, _ := directory(t, "")
	secret, old := NewSecret()
	_, newer := NewSecret()
	follow(t, d, reader(old))
	bySecret, byCertificate := d.Recognize(ann("10.0.0.1", secret)), d.Table().Named("ann")
	follow(t, d, reader(newer, old))
	require.NotNil(t, d.Table().Renew(bySecret))
	follow(t, d, reader(newer))
	require.Nil(t, d.Table().Renew(bySecret))
	require.NotNil(t, d.Table().Renew(byCertificate))
	follow(t, d, Document{})
	require.Nil(t, d.Table().Renew(byCertificate))
}

func TestOldAndUnreadableDocumentsOpenNothing(t *testing.T) {
	d, _ := directory(t, "")
	follow(t, d, reader())
	d.Follow(0, "", true)
	require.NotNil(t, d.Table().Named("ann"))
	d.Follow(2, `{"users":{"ann":{"grants":["fly"]}}}`, true)
	require.Nil(t, d.Table().Named("ann"))
	require.True(t, d.Table().Required())
}

func TestFloodOfRefusalsHidesNothingElse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, log := directory(t, "")
		for range 100 {
			d.Audit.Refusal("flood", "ann", "10.0.0.1:1", "key", "a\nb")
			d.Audit.Act("act", "ann", "10.0.0.1:1")
		}
		d.Audit.Refusal("flood", "ann", "10.0.0.2:1")
		require.Equal(t, auditLines+100+1, strings.Count(log.String(), "\n"))
		time.Sleep(auditWindow)
		d.Audit.Refusal("flood", "ann", "10.0.0.1:1")
		require.Contains(t, log.String(), "not_logged=80")
		require.EqualValues(t, 102, d.Audit.Refusals())
	})
}

func TestRepeatedWrongSecretsNeedNoSlowHash(t *testing.T) {
	d, _ := directory(t, "")
	follow(t, d, reader(cheap("right")))
	for _, secret := range []string{"one", "two"} {
		require.Nil(t, d.verify(t.Context(), d.Table(), ann("10.0.0.1", secret)))
	}
	_, unchecked := d.check(d.Table(), ann("10.0.0.1", "one"))
	require.Empty(t, unchecked)
}

func TestUserOfTheClusterEndsTheLoginOfAFile(t *testing.T) {
	d, _ := directory(t, "ann:right")
	id := d.Recognize(ann("10.0.0.1", "right"))
	require.NotNil(t, d.Table().Renew(id))
	follow(t, d, reader())
	require.Nil(t, d.Table().Renew(id))
	require.NotNil(t, d.Table().Renew(Administrator("ann")))
}

func TestLogLevelHidesNoRecordsOnceThereAreUsers(t *testing.T) {
	var log strings.Builder
	d, err := Open("", Options{}, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
	require.NoError(t, err)
	d.Audit.Act("act", "", "unix")
	require.Empty(t, log.String())
	follow(t, d, reader())
	d.Audit.Act("act", "ann", "unix")
	require.Contains(t, log.String(), "msg=act log=audit user=ann")
}
