package client

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// Errors for errors.Is.
var (
	// ErrNotFound means that the database has no such value. A [Loader] returns it,
	// and then [Client.Get] does too. It is a result, not a failure. For errors.Is, it is also sql.ErrNoRows and pgx.ErrNoRows.
	ErrNotFound error = notFoundError{}

	// ErrUnavailable means that the cache could not be reached, or replied that it
	// cannot serve the request now. It matches [*ServerError] with such a reply, and
	// [*TransportError] unless the caller's own context ended or the client was closed.
	ErrUnavailable = routing.ErrUnavailable

	// ErrClosed means that the client was closed.
	ErrClosed = routing.ErrClosed

	// ErrRefused means that a fill was rejected. [*RefusedError] has the reason.
	ErrRefused = errors.New("leasecache: fill refused")

	// ErrIntentUnavailable means that an update could not open its intents. The write
	// function was not called, so nothing was written; the update may be retried.
	ErrIntentUnavailable = errors.New("leasecache: cannot open a write intent")

	// ErrFenced means that the fence in the database is above the writer's token, so
	// its transaction did not write. [*FencedError] matches it. A write function returns
	// it if COMMIT was not sent, and [Client.Update] then retries with new intents.
	ErrFenced = errors.New("leasecache: fenced off")

	// ErrIntentEnding is the cause (context.Cause) of a write function's context when that ends shortly before the intents
	// expire.
	ErrIntentEnding = errors.New("leasecache: the write intent is about to expire")

	// ErrInvalid means that the protocol cannot carry an argument: an empty or too long
	// key, a tag with spaces, client flags with the reserved bit. It also means that arguments
	// do not belong together, such as a key and the lease of another key. Nothing was sent.
	ErrInvalid = conn.ErrInvalid

	// ErrDenied means that the user lacks the permission for a request. [*RequestError] with such a reply
	// matches it. The request had no effect, and is not retried.
	ErrDenied = errors.New("leasecache: access denied")

	// ErrTLS means that only one of client and server uses TLS, or that one rejected the other's
	// certificate. It is wrapped in a [*TransportError]. Package clienttls adds TLS to a client.
	ErrTLS = conn.ErrTLS

	// ErrLogin means that the server rejected Options.Username and Password. It is wrapped in
	// the TransportError of every request until the server accepts them.
	ErrLogin = conn.ErrLogin
)

// ErrOtherCluster means that a server belongs to a different cluster than the one the
// client uses. It is wrapped in the TransportError of the requests that failed for
// this reason. An invalidation in one cluster leaves the values of another unchanged, so
// a client must not mix them.
var ErrOtherCluster = routing.ErrOtherCluster

// ErrStrict is wrapped by the errors that are only warnings without Options.Strict.
var ErrStrict = warning.ErrStrict

// TransportError means that a request got no reply.
type TransportError struct {
	Addr string
	// Sent is false if no part of the request reached the server, so nothing was done.
	// If it is true the outcome is unknown.
	Sent bool
	// Err is the reason: a network error, the end of the context,
	// os.ErrDeadlineExceeded for a request whose context had no deadline, ErrClosed,
	// ErrLogin, ErrTLS, ErrOtherCluster, or a reply that violated the protocol.
	Err error
}

func (e *TransportError) Error() string {
	outcome := "nothing was sent"
	if e.Sent {
		outcome = "outcome unknown"
	}
	return fmt.Sprintf("leasecache: %s: %v (%s)", e.Addr, e.Err, outcome)
}

func (e *TransportError) Unwrap() error { return e.Err }

// Is matches ErrUnavailable, unless the caller's context ended or the client was closed.
func (e *TransportError) Is(target error) bool {
	return target == ErrUnavailable && !base.IsContextEnd(e.Err) && !errors.Is(e.Err, ErrClosed)
}

// transportOutcome reports whether err is a TransportError, and whether its request was sent.
func transportOutcome(err error) (sent, ok bool) {
	te, ok := errors.AsType[*TransportError](err)
	return ok && te.Sent, ok
}

// ServerError is a SERVER_ERROR reply: the server understood the request and could not
// carry it out. It matches ErrUnavailable if the message begins with "unavailable" or "overloaded".
type ServerError struct {
	Message string // the line after SERVER_ERROR
}

func (e *ServerError) Error() string { return "leasecache: server error: " + e.Message }

// Is matches ErrUnavailable if the server replied that it is unavailable or overloaded.
func (e *ServerError) Is(target error) bool {
	return target == ErrUnavailable && (strings.HasPrefix(e.Message, "unavailable") || e.overloaded())
}

func (e *ServerError) overloaded() bool { return strings.HasPrefix(e.Message, "overloaded") }

// notServed is ErrUnavailable without overload. An overloaded owner still serves its keys to others, and
// a repeated request would add to its load.
func notServed(err error) bool {
	se, ok := errors.AsType[*ServerError](err)
	return errors.Is(err, ErrUnavailable) && !(ok && se.overloaded())
}

// RequestError is a CLIENT_ERROR or ERROR reply: the server rejected the request as
// wrong. A retry fails in the same way.
type RequestError struct {
	Message string // the line after CLIENT_ERROR
}

func (e *RequestError) Error() string { return "leasecache: request refused: " + e.Message }

// Is matches ErrDenied if the server replied that a permission is missing.
func (e *RequestError) Is(target error) bool {
	return target == ErrDenied && strings.HasPrefix(e.Message, "access denied")
}

// Reason is the reason why a fill was rejected.
type Reason byte

// The reasons, with their letters in the protocol.
const (
	ReasonInvalidated Reason = 'i' // the key was invalidated or changed since the lease was granted
	ReasonSuperseded  Reason = 's' // a newer lease was granted
	ReasonQuarantined Reason = 'q' // the key has an open intent
	ReasonOwner       Reason = 'o' // the shard changed its owner, or the owner restarted
	ReasonTag         Reason = 't' // one of the fill's tags was invalidated since the lease was granted
	ReasonUnknown     Reason = 'u' // the server does not know the lease, or it was already used
	ReasonDoubt       Reason = 'd' // the key was in doubt, and the fill was sent without FillOptions.Fenced
	ReasonNoRule      Reason = 'p' // no installed rule covers the key, and the cache has the option Followed or the key has a misspelled uuid
)

func (r Reason) String() string {
	switch r {
	case ReasonInvalidated:
		return "invalidated"
	case ReasonSuperseded:
		return "superseded"
	case ReasonQuarantined:
		return "quarantined"
	case ReasonOwner:
		return "owner changed"
	case ReasonTag:
		return "tag invalidated"
	case ReasonUnknown:
		return "unknown lease"
	case ReasonDoubt:
		return "doubt not fenced"
	case ReasonNoRule:
		return "no rule"
	}
	return "reason " + string(rune(r))
}

// RefusedError means that the server rejected a fill. The value is still correct for the
// read that loaded it, but must not be kept in any cache.
type RefusedError struct {
	Reason Reason
}

func (e *RefusedError) Error() string { return "leasecache: fill refused: " + e.Reason.String() }

// Is matches ErrRefused.
func (e *RefusedError) Is(target error) bool { return target == ErrRefused }

// InvalidateError has the keys whose invalidation was not acknowledged, with the last
// error of each. They may or may not have been invalidated; all other keys were. The client goes on
// trying in the background, unless a key was rejected or its error says otherwise. It is always safe to call Invalidate
// again with the failed keys.
type InvalidateError struct {
	Failed map[string]error
}

func (e *InvalidateError) Error() string {
	var example string
	var cause error
	for key, err := range e.Failed {
		example, cause = key, err
		if errors.Is(err, errNotRemembered) {
			break
		}
	}
	if cause == nil {
		return "leasecache: not invalidated"
	}
	return fmt.Sprintf("leasecache: %d keys were not invalidated, among them %q: %v", len(e.Failed), example, cause)
}

// Unwrap returns the errors of all failed keys.
func (e *InvalidateError) Unwrap() []error {
	errs := make([]error, 0, len(e.Failed))
	for _, err := range e.Failed {
		errs = append(errs, err)
	}
	return errs
}

// FencedError means that the fence row of a shard is above the writer's token.
type FencedError struct {
	Shard uint32
	Token uint64 // the writer's smallest token in that shard
	Row   uint64 // the token in the row; 0 if the row changed while it was read
}

func (e *FencedError) Error() string {
	return fmt.Sprintf("leasecache: fenced off in shard %d: the fence is at token %d, and the intent has token %d", e.Shard, e.Row, e.Token)
}

// Is matches ErrFenced.
func (e *FencedError) Is(target error) bool { return target == ErrFenced }

// RolledBack marks err as the error of a transaction that did not commit and never
// will: COMMIT was not sent, or the database replied that it rolled back. If a write
// function returns it, its intents are aborted, which drops the values and opens the
// keys. Do not mark an error when in doubt: an intent that stays open costs a reader one
// fence, but an intent that ends too early can make the cache serve a stale value.
//
// RolledBack(nil) is nil.
//
// It is for a WriteFunc written by hand. The recommended sqlfence.Fence.Write marks its errors itself.
func RolledBack(err error) error {
	if err == nil {
		return nil
	}
	return &rolledBackError{err: err}
}

// IsRolledBack reports whether err, or an error that it wraps with a single %w, was
// marked by RolledBack. A mark inside an errors.Join or an OutcomeUnknownError does not
// count. Nor does any mark around the error of an Update that has committed a part of its write.
func IsRolledBack(err error) bool {
	return inChain(err, func(e error) bool { _, ok := e.(*rolledBackError); return ok })
}

// isFenced is IsRolledBack for ErrFenced.
func isFenced(err error) bool {
	return inChain(err, func(e error) bool { _, ok := e.(*FencedError); return ok || e == ErrFenced })
}

// inChain reports whether some error in the chain of err matches. It does not look into an OutcomeUnknownError, because a mark inside
// it does not make the outcome certain.
func inChain(err error, is func(error) bool) bool {
	if _, partly := errors.AsType[*partlyCommittedError](err); partly {
		return false
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if _, unknown := err.(*OutcomeUnknownError); unknown {
			return false
		}
		if is(err) {
			return true
		}
	}
	return false
}

type rolledBackError struct {
	err      error
	conflict bool
}

func (e *rolledBackError) Error() string { return e.err.Error() }
func (e *rolledBackError) Unwrap() error { return e.err }

// Conflict is RolledBack for a transaction that the database ended because of others: a deadlock or a
// serialization failure. Update then calls the write function again, with new intents.
//
// Conflict(nil) is nil.
//
// It is for a WriteFunc written by hand: sqlfence.Fence.Write recognizes conflicts itself.
func Conflict(err error) error {
	if err == nil {
		return nil
	}
	return &rolledBackError{err: err, conflict: true}
}

// IsConflict reports whether err was marked by Conflict. It looks for the mark as IsRolledBack does.
func IsConflict(err error) bool {
	return inChain(err, func(e error) bool { r, ok := e.(*rolledBackError); return ok && r.conflict })
}

// partlyCommittedError is the error of a write function that failed after a commit. It matches what the function's error
// matches, except the errors that tell a caller that nothing was written. That is why it has no method Unwrap.
type partlyCommittedError struct{ err error }

func (e *partlyCommittedError) Error() string {
	return "the write failed after a part of it was committed: " + e.err.Error()
}

func (e *partlyCommittedError) Is(target error) bool {
	return target != ErrFenced && target != ErrIntentUnavailable && errors.Is(e.err, target)
}

func (e *partlyCommittedError) As(target any) bool {
	_, fenced := target.(**FencedError)
	return !fenced && errors.As(e.err, target)
}

// OutcomeUnknownError means that the write may have changed the database, so the caller must
// not simply repeat it. A new Update opens new intents.
//
// Usually the outcome of a transaction is unknown: it may have been committed, may still be,
// or not. The intents then stay open on purpose, so the keys are read from the database until the
// fence is raised. It is also the error of a write function that has committed one transaction
// and rolled back a later one. Then the intents have ended, and the values are dropped.
type OutcomeUnknownError struct {
	Keys []string
	Err  error // what the write function returned, or an error that wraps it
}

func (e *OutcomeUnknownError) Error() string {
	return fmt.Sprintf("leasecache: the outcome of the update is unknown: %v", e.Err)
}

func (e *OutcomeUnknownError) Unwrap() error { return e.Err }

// plainHit reports whether a reply is a value that is neither stale nor a negative entry.
func plainHit(r *conn.Reply) bool {
	return r.Code == protocol.CodeVA && !r.X && !isNegative(r.Value, r.Flags)
}

// replyError returns the error of an error line, or nil.
func replyError(r *conn.Reply) error {
	switch r.Code {
	case protocol.CodeServerError:
		return &ServerError{Message: r.Text}
	case protocol.CodeClientError:
		return &RequestError{Message: r.Text}
	case protocol.CodeError:
		return &RequestError{Message: "the server does not know the command: it is not leasecached, or an older version"}
	}
	return nil
}

// unexpected returns the error for a reply that does not fit its request. What the
// server did is unknown.
func unexpected(c *conn.Conn, rep *conn.Reply) error {
	if err := replyError(rep); err != nil {
		return err
	}
	return &TransportError{Addr: c.Addr, Sent: true, Err: fmt.Errorf("%w: unexpected reply %s", conn.ErrGarbage, rep.Code)}
}

type notFoundError struct{}

func (notFoundError) Error() string { return "leasecache: not found" }

// Is knows pgx.ErrNoRows by its text and by what it wraps, because this package must not import pgx.
func (notFoundError) Is(target error) bool {
	return target == sql.ErrNoRows || errors.Unwrap(target) == sql.ErrNoRows && target.Error() == "no rows in result set"
}
