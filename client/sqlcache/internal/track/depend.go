package track

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// prepare returns the transaction and the text for a statement whose result can be cached. It makes the statement's markers parts of the value,
// which must be done before the statement's snapshot begins:
//
//	1: the statement reads v0. 2: W commits v1, and the follower invalidates the marker. 3: the loader makes a new one. 4: v0 stays.
func (l *Load) prepare(ctx context.Context, text string, args []any) (_ transaction, _ string, err error) {
	d, search, err := l.depend(ctx, text, args)
	if err != nil {
		return transaction{}, text, err
	}
	first := d.checkOfTables()
	if !search.Done() {
		first = "; SAVEPOINT probes" + ownSettings + first
	}
	tx, result, err := l.db.begin(ctx, first)
	if err != nil {
		return transaction{}, text, err
	}
	if result == sameTables {
		err = l.probe(ctx, tx, search, d.version())
	} else {
		err = l.db.failedCheck(d, result)
	}
	if err != nil {
		tx.end()
		return transaction{}, text, err
	}
	l.db.trouble.Store(nil)
	return tx, text + d.version(), nil
}

// version ends each text, so that the driver has not prepared it under another catalog. The server does not notice all that changes a name's meaning:
//
//	1: the driver prepares a statement. 2: a new table hides its table. 3: it is derived again, but still reads the old one.
func (d *derivation) version() string { return "\n/* catalog " + d.under.Catalog + " */" }

// maxRowMarkers is how many parts a value may have before its statements take the markers of tables. It leaves room for those, and for other parts.
const maxRowMarkers = 512

// depend reads the markers that need no query. Those of a known statement are read together with the announcement that they were derived under.
func (l *Load) depend(ctx context.Context, text string, args []any) (d *derivation, search *sqldeps.Search, _ error) {
	db, room := l.db, max(0, maxRowMarkers-l.recorder.Count())
	var keys []string
	a := db.last.Load()
	if d = db.accepted(a, text); d != nil && d.statement.CheckArguments(args) == nil {
		search, keys = d.statement.Search(args, room)
	}
	markers := append(markersOf(keys), hook.Marker{Key: sqldeps.AnnouncementKey})
	db.hooks.ReadMarkers(ctx, markers)
	announced := &markers[len(keys)]
	now, err := db.adopt(announced)
	if err != nil {
		return d, nil, err
	}
	markers = markers[:len(keys)]
	if now != a || search == nil {
		began := time.Now()
		d, err = db.derive(ctx, now, text, min(time.Duration(l.patience.Load()), db.patience(ctx)))
		l.patience.Add(-int64(time.Since(began)))
		if err == nil {
			err = d.statement.CheckArguments(args)
		}
		if err != nil {
			return d, nil, err
		}
		search, keys = d.statement.Search(args, room)
		markers = l.read(ctx, keys)
	}
	l.recorder.AddMarker(announced)
	return d, search, l.add(markers)
}

// probe finds and reads the other markers. The probes' locks and settings end before it waits for the cache. So the statement takes its locks
// in its own order, and runs with the program's settings.
func (l *Load) probe(ctx context.Context, tx transaction, search *sqldeps.Search, version string) error {
	for !search.Done() {
		keys, err := search.Next(ctx, tx, version)
		if err == nil {
			undo := "ROLLBACK TO probes"
			if !search.Done() {
				undo += ownSettings
			}
			err = tx.Exec(ctx, undo)
		}
		if err == nil {
			err = l.add(l.read(ctx, keys))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *Load) read(ctx context.Context, keys []string) []hook.Marker {
	markers := markersOf(keys)
	if len(markers) > 0 {
		l.db.hooks.ReadMarkers(ctx, markers)
	}
	return markers
}

func (l *Load) add(markers []hook.Marker) error {
	for i := range markers {
		if markers[i].Err != nil {
			return explain(markers[i].Err)
		}
		l.recorder.AddMarker(&markers[i])
	}
	return nil
}

func markersOf(keys []string) []hook.Marker {
	list := make([]hook.Marker, len(keys), len(keys)+1)
	for i, key := range keys {
		list[i] = hook.Marker{Key: key, Make: true}
	}
	return list
}
