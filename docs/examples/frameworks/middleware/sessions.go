// Package middleware puts package store behind a session manager and a rate limiter.
package middleware

import (
	"context"
	"errors"
	"time"

	"github.com/alexedwards/scs/v2"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
)

// Sessions is a Store for scs.SessionManager. It cannot list the sessions, which SessionManager.Iterate needs.
type Sessions struct{ values *store.Store[string, []byte] }

var _ scs.CtxStore = Sessions{}

// NewSessions returns the sessions under the prefix "session:".
func NewSessions(c *client.Client) Sessions {
	return Sessions{store.New[string, []byte](c, "session", 0)}
}

// FindCtx reports an outage as an error, so that the visitor keeps the cookie. A token that is too long for a key has no session.
func (s Sessions) FindCtx(ctx context.Context, token string) (data []byte, found bool, err error) {
	data, err = s.values.Get(ctx, token)
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, client.ErrInvalid) {
		return nil, false, nil
	}
	return data, err == nil, err
}

// CommitCtx stores a session until its expiry.
func (s Sessions) CommitCtx(ctx context.Context, token string, data []byte, expiry time.Time) error {
	return s.values.Until(expiry).Set(ctx, token, data)
}

// DeleteCtx ends a session.
func (s Sessions) DeleteCtx(ctx context.Context, token string) error {
	return s.values.Delete(ctx, token)
}

// Find is FindCtx without a deadline.
func (s Sessions) Find(token string) ([]byte, bool, error) {
	return s.FindCtx(context.Background(), token)
}

// Commit is CommitCtx without a deadline.
func (s Sessions) Commit(token string, data []byte, expiry time.Time) error {
	return s.CommitCtx(context.Background(), token, data, expiry)
}

// Delete is DeleteCtx without a deadline.
func (s Sessions) Delete(token string) error { return s.DeleteCtx(context.Background(), token) }
