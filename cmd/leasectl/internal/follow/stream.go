package follow

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// stream is a replication connection. One goroutine receives, and another confirms.
type stream struct {
	conn     *pgconn.PgConn
	position atomic.Uint64 // up to which the log has arrived
}

const (
	confirmEvery = 250 * time.Millisecond
	// maxSilence ends a connection that the network has lost. The server replies to each confirmation.
	maxSilence = time.Minute
)

func (d *Database) dialStream(ctx context.Context) (*stream, error) {
	c := d.config()
	maps.Copy(c.RuntimeParams, map[string]string{
		"replication": "database", "bytea_output": "hex", "statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0",
	})
	conn, err := pgconn.ConnectConfig(ctx, &c.Config)
	switch {
	case hasCode(err, codeNoRight, "28"):
		return nil, refuse("the user may not read the log: run `ALTER ROLE %s REPLICATION` (%w)", pgx.Identifier{c.User}.Sanitize(), err)
	case hasCode(err, codeTooManyConnections):
		return nil, refuse("the server accepts no further replication connection: raise max_wal_senders (%w)", err)
	}
	return &stream{conn: conn}, err
}

// start creates the slot, which waits for open write transactions, and begins to stream.
func (s *stream) start(ctx context.Context, slot, publication string) error {
	// These settings end the slot of a follower that is killed while it waits, or frozen. Not every system has the first, and it
	// works only for SQL, not for CREATE_REPLICATION_SLOT.
	_ = s.conn.Exec(ctx, "SET client_connection_check_interval = '1s'").Close()
	err := s.conn.Exec(ctx, `SELECT set_config('wal_sender_timeout', '60s', false) WHERE current_setting('wal_sender_timeout') = '0';
		SELECT pg_create_logical_replication_slot('`+slot+`', 'pgoutput', temporary => true)`).Close()
	if hasCode(err, "53400", "55000") {
		return refuse("the server has no free replication slot: raise max_replication_slots (%w)", err)
	} else if err != nil {
		return fmt.Errorf("cannot create a replication slot: %w", err)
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
			if data, err = s.unwrap(m.Data); len(data) > 0 {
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

// confirm lets the server recycle its log. It need not wait for the invalidations, because no session resumes another.
func (s *stream) confirm(ctx context.Context) error {
	for sleep(ctx, confirmEvery) == nil {
		status := pglogrepl.StandbyStatusUpdate{WALWritePosition: pglogrepl.LSN(s.position.Load()), ReplyRequested: true}
		if err := pglogrepl.SendStandbyStatusUpdate(ctx, s.conn, status); err != nil {
			return fmt.Errorf("the stream of changes has ended: %w", err)
		}
	}
	return ctx.Err()
}
