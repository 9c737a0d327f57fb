package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/leasecache/leasecache/internal/nap"
)

// stream is a replication connection. One goroutine receives, another confirms, and the heart calls pass.
type stream struct {
	conn     *pgconn.PgConn
	position atomic.Uint64 // up to which the log has arrived
	settled  atomic.Uint64 // up to which all commits have returned to their clients
	marks    []mark        // the positions that are not settled yet, the oldest first
}

// mark is a position in the log, with a transaction id that is above those of all commits before it.
type mark struct {
	position uint64
	xid      int64
}

// maxMarks limits the memory while a transaction stays open.
const maxMarks = 4096

const (
	confirmEvery = 250 * time.Millisecond
	// maxSilence ends a connection that the network has lost. The server replies to each confirmation.
	maxSilence = time.Minute
)

func (d *Database) dialStream(ctx context.Context, unconverted bool) (*stream, error) {
	c := d.config()
	maps.DeleteFunc(c.RuntimeParams, func(name, _ string) bool { // of the DSN, in any spelling
		return strings.EqualFold(name, "DateStyle") || strings.EqualFold(name, "TimeZone")
	})
	maps.Copy(c.RuntimeParams, map[string]string{
		"replication": "database", "bytea_output": "hex", "statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0",
		"DateStyle": "ISO", "TimeZone": "UTC",
	})
	if unconverted {
		c.RuntimeParams["client_encoding"] = "SQL_ASCII"
	}
	conn, err := pgconn.ConnectConfig(ctx, &c.Config)
	switch {
	case hasCode(err, codeNoRight, "28"):
		return nil, refuse("the user may not read the log: run `ALTER ROLE %s REPLICATION` (%w)", pgx.Identifier{c.User}.Sanitize(), err)
	case hasCode(err, codeTooManyConnections):
		return nil, refuse("the server accepts no further replication connection: raise max_wal_senders (%w)", err)
	}
	return &stream{conn: conn}, err
}

// start creates the slot, and begins to stream. The slot must wait for open write transactions; after lockWait for one of them,
// start fails with codeLockTimeout, leaves no slot, and may be repeated.
//
// The server drops the slot of a follower that has been silent for maxPause, or for its own wal_sender_timeout if that is shorter.
// So a frozen follower holds neither the log nor a shutdown.
func (s *stream) start(ctx context.Context, slot, publication string, lockWait, maxPause time.Duration) error {
	// idle_session_timeout covers the time between the slot and the stream.
	const limits = `SELECT set_config('lock_timeout', '%d', false), set_config('wal_sender_timeout', ms, false), set_config('idle_session_timeout', ms, false)
		FROM (SELECT least(nullif(setting::int, 0), %d)::text AS ms FROM pg_settings WHERE name = 'wal_sender_timeout') pause`
	if err := s.conn.Exec(ctx, fmt.Sprintf(limits, lockWait.Milliseconds(), maxPause.Milliseconds())).Close(); err != nil {
		return err
	}
	// The SQL function for this would hold a snapshot while it waits, for which CREATE INDEX CONCURRENTLY waits in turn.
	_, err := pglogrepl.CreateReplicationSlot(ctx, s.conn, slot, "pgoutput", pglogrepl.CreateReplicationSlotOptions{Temporary: true, SnapshotAction: "NOEXPORT_SNAPSHOT"})
	switch {
	case hasCode(err, codeLockTimeout):
		return cmp.Or(s.conn.Exec(ctx, "SET idle_session_timeout = 0").Close(), err)
	case hasCode(err, "53400", "55000"):
		return refuse("the server has no free replication slot: raise max_replication_slots (%w)", err)
	case err != nil:
		return fmt.Errorf("cannot create a replication slot: %w", err)
	}
	if err := s.conn.Exec(ctx, "SET lock_timeout = 0").Close(); err != nil {
		return err
	}
	// Version 1 sends only committed transactions, each with its id first. So none needs a buffer.
	return pglogrepl.StartReplication(ctx, s.conn, slot, 0, pglogrepl.StartReplicationOptions{
		PluginArgs: []string{"proto_version '1'", "messages 'true'", "publication_names '" + publication + "'"},
	})
}

// receive passes on each message of pgoutput, which is valid during the call.
func (s *stream) receive(ctx context.Context, handle func(context.Context, []byte) error) error {
	socket := s.conn.Conn()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })() // to watch ctx for each message would cost more than the message
	var renewed time.Time
	for {
		if time.Since(renewed) > time.Second {
			renewed = time.Now()
			_ = socket.SetReadDeadline(renewed.Add(maxSilence)) // the read reports a closed socket
		}
		message, err := s.conn.Frontend().Receive()
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			err = io.EOF
		case *pgproto3.CopyData:
			var data []byte
			data, err = s.unwrap(m.Data)
			if len(data) > 0 {
				err = handle(ctx, data)
			}
		}
		if err != nil {
			return fmt.Errorf("the stream of changes has ended: %w", err)
		}
	}
}

// unwrap notes the position of a message, and returns its content.
func (s *stream) unwrap(message []byte) ([]byte, error) {
	if rest, ok := bytes.CutPrefix(message, []byte{pglogrepl.PrimaryKeepaliveMessageByteID}); ok {
		m, err := pglogrepl.ParsePrimaryKeepaliveMessage(rest)
		s.position.Store(uint64(m.ServerWALEnd))
		return nil, err
	}
	m, err := pglogrepl.ParseXLogData(bytes.TrimPrefix(message, []byte{pglogrepl.XLogDataByteID}))
	return m.WALData, err
}

// pass adds a mark, and settles those below xmin, the oldest transaction that was running when the mark was made.
func (s *stream) pass(m mark, xmin int64) {
	for len(s.marks) > 0 && s.marks[0].xid < xmin {
		s.settled.Store(s.marks[0].position)
		s.marks = s.marks[1:]
	}
	s.marks = append(s.marks[:min(len(s.marks), maxMarks-1)], m)
}

// confirm lets the server recycle its log. It need not wait for the invalidations, because no session resumes another.
//
// The server takes a confirmation for that of a synchronous standby as soon as synchronous_standby_names matches the follower,
// which no check beforehand rules out:
//
//	1 W's commit waits for a standby that is gone. 2 The follower finds that the setting does not match. 3 It becomes '*'.
//	4 The follower confirms the commit. 5 W's client learns of a commit that only the primary has.
//
// So the follower confirms only positions that no commit waits for. It then reports that it has flushed nothing, because the
// server counts no such standby, and would otherwise let the follower take the place of a real one.
func (s *stream) confirm(ctx context.Context) error {
	for confirmed := uint64(0); nap.Sleep(ctx, confirmEvery) == nil; {
		var messages []byte
		if settled := s.settled.Load(); settled > confirmed {
			messages, confirmed = appendStatus(nil, settled, settled), settled
		}
		// A shutdown waits until all that the server has sent is reported as written.
		if err := s.conn.Frontend().SendUnbufferedEncodedCopyData(appendStatus(messages, s.position.Load(), 0)); err != nil {
			return fmt.Errorf("the stream of changes has ended: %w", err)
		}
	}
	return ctx.Err()
}

// appendStatus appends a standby status update that asks for a reply. The function of pglogrepl cannot send a flushed position of 0.
func appendStatus(dst []byte, written, flushed uint64) []byte {
	const applied, postgresEpoch, replyNow = 0, 946_684_800_000_000, 1
	status := []byte{pglogrepl.StandbyStatusUpdateByteID}
	for _, n := range []uint64{written, flushed, applied, uint64(time.Now().UnixMicro() - postgresEpoch)} {
		status = binary.BigEndian.AppendUint64(status, n)
	}
	dst, _ = (&pgproto3.CopyData{Data: append(status, replyNow)}).Encode(dst) // only a gigabyte is too long
	return dst
}
