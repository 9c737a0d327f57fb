package mysql

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// decoder reads the events of the log, in the library's goroutine. The log has only whole transactions, so it needs no buffer.
type decoder struct {
	*session
	ctx     context.Context
	stop    context.CancelFunc
	begun   chan struct{}
	changes *follow.Changes

	// tables is nil from a statement until a heartbeat has read the catalog after it. Meanwhile each changed row flushes:
	//
	//	1 ALTER TABLE adds a cascade. 2 The flush. 3 R fills a child. 4 Its parent is deleted, and the old catalog has no cascade.
	tables   map[tableKey]*table
	newViews map[tableKey]bool    // which the catalog may lack
	place    follow.Commit        // in MariaDB's log
	logged   map[string]time.Time // when a flush last had a reason
	hurried  time.Time
}

func newDecoder(ctx context.Context, s *session) *decoder {
	ctx, stop := context.WithCancel(ctx)
	return &decoder{session: s, ctx: ctx, stop: stop, begun: make(chan struct{}), newViews: make(map[tableKey]bool), logged: make(map[string]time.Time)}
}

// begin lets the events in, once there is a catalog.
func (d *decoder) begin(changes *follow.Changes) {
	d.changes, d.tables = changes, d.catalog.Load().tables
	changes.Cure = "set binlog_row_image = FULL, also in the writer's session"
	if d.conn.mariaDB {
		changes.KeepRecent()
	}
	close(d.begun)
}

// harmless events change no row.
var harmless = []replication.EventType{
	replication.FORMAT_DESCRIPTION_EVENT, replication.STOP_EVENT, replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2,
	replication.TABLE_MAP_EVENT, replication.XID_EVENT, replication.XA_PREPARE_LOG_EVENT, replication.ROWS_QUERY_EVENT,
	replication.PREVIOUS_GTIDS_EVENT, replication.VIEW_CHANGE_EVENT, replication.INTVAR_EVENT, replication.RAND_EVENT, replication.USER_VAR_EVENT,
	replication.MARIADB_ANNOTATE_ROWS_EVENT, replication.MARIADB_GTID_LIST_EVENT,
	replication.MARIADB_START_ENCRYPTION_EVENT,
}

// HandleEvent implements replication.EventHandler.
func (d *decoder) HandleEvent(e *replication.BinlogEvent) error {
	select {
	case <-d.begun:
	case <-d.ctx.Done():
		return d.ctx.Err()
	}
	if end := e.Header.LogPos; end != 0 && e.Header.EventType != replication.HEARTBEAT_EVENT {
		d.place.Number += uint64(int32(end - uint32(d.place.Number))) // a file may grow beyond the 32 bits of an event's position
	}
	if err := d.decode(e); err != nil {
		return err
	}
	return d.changes.Send(d.ctx)
}

func (d *decoder) decode(e *replication.BinlogEvent) error {
	switch event := e.Event.(type) {
	case *replication.RotateEvent:
		d.place = follow.Commit{Origin: string(event.NextLogName), Number: event.Position}
		d.newFile.Store(true)
		d.distrustPosition()
	case *replication.MariadbBinlogCheckPointEvent:
		d.distrustPosition()
	case *replication.MariadbGTIDEvent:
		d.changes.Begin(d.place)
	case *replication.GtidTaggedLogEvent:
		return d.beginGTID(&event.GTIDEvent)
	case *replication.GTIDEvent:
		return d.beginGTID(event)
	case *replication.TransactionPayloadEvent: // any session of MySQL can compress its transactions
		for _, inner := range event.Events {
			if err := d.decode(inner); err != nil {
				return err
			}
		}
	case *replication.RowsEvent:
		return d.rows(event, verbOf(e.Header.EventType, event))
	case *replication.QueryEvent:
		d.statement(string(event.Query), string(event.Schema))
	default:
		if !slices.Contains(harmless, e.Header.EventType) {
			d.flushAll(fmt.Sprintf("an event of the type %d (%s)", e.Header.EventType, e.Header.EventType))
		}
	}
	return nil
}

// distrustPosition repeats the recent invalidations after one of the two events that MariaDB writes without waiting for the commits
// before them, and that move the position all the same:
//
//	1 A commit is logged. 2 The log gets a new file. 3 The position is behind the commit, so its key is invalidated. 4 R fills the old row.
func (d *decoder) distrustPosition() {
	if d.conn.mariaDB {
		d.changes.RepeatRecent()
	}
}

func (d *decoder) beginGTID(e *replication.GTIDEvent) error {
	if e.GNO == 0 || len(e.SID) != 16 {
		return refuse("a transaction has no GTID: set gtid_mode = ON")
	}
	origin := string(mapping.FormatUUID(e.SID))
	if tag := e.Tag.String(); tag != "" {
		origin += ":" + tag
	}
	d.changes.Begin(follow.Commit{Origin: origin, Number: uint64(e.GNO)})
	return nil
}

var (
	// The server writes these texts itself. XA COMMIT is not among them: its rows have arrived when it was prepared, long before they were visible.
	controlsTransaction = regexp.MustCompile(`^(BEGIN|COMMIT|ROLLBACK|(SAVEPOINT|ROLLBACK TO|XA (START|END|ROLLBACK)) .*)$`)
	// firstWord is all that is logged of a statement, because the rest may have a password.
	firstWord = regexp.MustCompile(`^(?:\s|/\*(?s:.*?)\*/)*((?:XA )?[A-Za-z]{0,16})`)
)

// statement flushes, unless it is certain that no followed row and no cascade has changed.
func (d *decoder) statement(text, schema string) {
	if controlsTransaction.MatchString(text) {
		return
	}
	if r, known := reachOf(text, schema); known && !d.concernedBy(r) {
		if r.newView.name != "" {
			d.newViews[r.newView.key()] = true
		}
		return
	}
	reason := "a statement: " + strings.ToUpper(firstWord.FindStringSubmatch(text)[1])
	if !strings.HasPrefix(text, xaCommit+"X'") {
		d.flushAll(reason)
		return
	}
	d.flush(reason)
	if d.conn.mariaDB {
		d.changes.Begin(follow.Commit{Origin: text})
		d.flush("")
	}
}

func (d *decoder) concernedBy(r reach) bool {
	if d.tables == nil {
		return len(r.tables)+len(r.databases) > 0
	}
	for name := range d.tables {
		if r.includes(name) {
			return true
		}
	}
	return r.includes(tableName{d.Config.DBName, heartbeatTable}.key()) || slices.ContainsFunc(r.tables, func(n tableName) bool { return d.newViews[n.key()] })
}

// flushAll flushes all followed keys and forgets the known tables, after an event that may also have changed the catalog.
func (d *decoder) flushAll(reason string) {
	d.tables = nil
	d.statements.Add(1)
	d.flush(reason)
}

const (
	cureStatement = "Find the job that runs it, in any database of the server, and run it less often. Writers need binlog_format = ROW."
	cureRows      = "Set binlog_row_metadata = FULL. If that is set, install names the columns that cannot be read."
	cureCascade   = "The log lacks the rows that a foreign key changes. Let the program change those rows itself, and drop the key's action."
)

func (d *decoder) flush(reason string) { d.flushSome(reason, cureStatement, d.Prefixes()) }

func (d *decoder) flushSome(reason, cure string, prefixes []string) {
	d.changes.Flush(d.once(reason), prefixes)
	if reason != "" {
		d.changes.CountFlush(reason, cure, prefixes)
	}
}

// once returns a reason that is to be logged, or "" if it was logged in the last ten seconds. Some servers log statements all the
// time.
func (d *decoder) once(reason string) string {
	if time.Since(d.logged[reason]) < 10*time.Second {
		return ""
	}
	if len(d.logged) > 100 {
		clear(d.logged)
	}
	d.logged[reason] = time.Now()
	return reason
}

func nameOf(m *replication.TableMapEvent) tableName {
	return tableName{string(m.Schema), string(m.Table)}
}

func (d *decoder) isHeartbeat(name tableName) bool {
	return name.key() == tableName{d.Config.DBName, heartbeatTable}.key()
}

// decodeRows decodes the rows of an event, before the library calls HandleEvent. It leaves out the rows of the other tables, and those
// that the library cannot read.
func (d *decoder) decodeRows(e *replication.RowsEvent, data []byte) error {
	at, err := e.DecodeHeader(data)
	if err != nil {
		return err
	}
	const compressedBlob, compressedVarchar = 140, 141 // the library misreads the columns behind these, not always with an error
	name, misread := nameOf(e.Table), slices.Contains(e.Table.ColumnType, compressedBlob) || slices.Contains(e.Table.ColumnType, compressedVarchar)
	if t := d.tables[name.key()]; (t != nil && !t.oldTimes || d.isHeartbeat(name)) && !misread && e.DecodeData(at, data) != nil {
		e.Rows = nil
	}
	return nil
}

func (d *decoder) rows(e *replication.RowsEvent, verb string) error {
	name := nameOf(e.Table)
	switch t := d.tables[name.key()]; {
	case d.isHeartbeat(name):
		d.heartbeat(e)
	case d.tables == nil:
		d.flush("")
	case t == nil:
	case len(e.Rows) == 0 || len(e.Table.ColumnName) == 0 || verb == "":
		d.flushSome("rows of "+name.String()+" that cannot be read, or lack the names of their columns", cureRows, t.prefixes())
	default:
		return d.change(verb, name, t, e)
	}
	return nil
}

func (d *decoder) heartbeat(e *replication.RowsEvent) {
	if e.Type() != replication.EnumRowsEventTypeUpdate || len(e.Rows) != 2 || len(e.Rows[1]) <= nonceColumn {
		return
	}
	nonce, _ := e.Rows[1][nonceColumn].(string)
	switch own := d.changes.Heartbeat(nonce); {
	case own == nil || d.tables != nil:
	case own.Catalog == strconv.FormatUint(d.statements.Load(), 10):
		d.tables = d.catalog.Load().tables
	case time.Since(d.hurried) > time.Second: // not always, because some servers log statements all the time
		d.hurried = time.Now()
		d.changes.Hurry()
	}
}

// verbOf returns INSERT, UPDATE or DELETE for an event, or "" for an unknown kind of change.
func verbOf(kind replication.EventType, e *replication.RowsEvent) string {
	switch {
	case e.Type() == replication.EnumRowsEventTypeInsert:
		return "INSERT"
	case e.Type() == replication.EnumRowsEventTypeDelete:
		return "DELETE"
	case e.Type() == replication.EnumRowsEventTypeUpdate, kind == replication.PARTIAL_UPDATE_ROWS_EVENT: // that has only the changes of a JSON value
		return "UPDATE"
	}
	return ""
}

func (d *decoder) change(verb string, name tableName, t *table, e *replication.RowsEvent) error {
	layout := newLayout(t, e.Table)
	first, second := &row{layout: layout}, &row{layout: layout}
	images := []follow.Row{first}
	if verb == "UPDATE" {
		images, second.before = append(images, second), first
	} else {
		second = nil
	}
	for i := 0; i+len(images) <= len(e.Rows); i += len(images) {
		first.values, first.skipped = e.Rows[i], e.SkippedColumns[i]
		if second != nil {
			second.values, second.skipped = e.Rows[i+1], e.SkippedColumns[i+1]
		}
		d.changes.Change(t.sources, images)
		for _, c := range t.cascades {
			switch {
			case verb == "INSERT" || !c.follows(first, second):
			case c.source.Flush:
				d.flushSome("a cascade from "+name.String(), cureCascade, c.source.Prefixes)
			default:
				d.changes.Cascade([]mapping.Typed{c.source}, append(images, nullRow{}))
			}
		}
		d.changes.Trace(verb, name.schema, name.name)
		if err := d.changes.SendIfFull(d.ctx); err != nil {
			return err
		}
	}
	return nil
}
