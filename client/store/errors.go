package store

import (
	"errors"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/client/internal/typed"
)

// Errors for errors.Is, beside those of package client. client.ErrInvalid also means that an id has no key, or that an argument of
// New, NewCounter or NewLock is wrong.
var (
	// ErrNotFound means that the owner of the key has no such value. It is client.ErrNotFound.
	ErrNotFound = client.ErrNotFound

	// ErrExists means that Add has found a value.
	ErrExists = errors.New("leasecache: the value exists")

	// ErrOutcomeUnknown means that a change was sent, and its reply was lost. It may have been made, or may still be.
	ErrOutcomeUnknown = plain.ErrOutcomeUnknown

	// ErrTooLarge means that a value exceeds --max-item-size of its node, or 1 MiB if it is durable. The stored value stays.
	ErrTooLarge = plain.ErrTooLarge

	// ErrFull means that a node has no room for more durable values. The stored value stays, and Delete still works.
	ErrFull = plain.ErrFull

	// ErrDisk means that a node cannot write durable values to its disk at present, so nothing was changed. Reads still work, except
	// for a value whose last change has failed with ErrOutcomeUnknown. If the disk is only too small, the error says by how much,
	// and Delete still works.
	ErrDisk = plain.ErrDisk

	// ErrNotDurable means that a Store or a Lock has refused to write, because its name is not declared durable. The error has the
	// command that declares it.
	ErrNotDurable = plain.ErrNotDurable

	// ErrCodec means that a value cannot be encoded without a loss, or that the stored one cannot be decoded. The stored value
	// stays. It is cache.ErrCodec.
	ErrCodec = typed.ErrCodec

	// ErrLocked means that TryDo has found the lock taken.
	ErrLocked = errors.New("leasecache: the lock is taken")

	// ErrLockLost means that a lock has expired or vanished while its function ran, so another holder may have run too. It is
	// also the cause (context.Cause) with which the function's context ends then.
	ErrLockLost = errors.New("leasecache: the lock was lost")
)
