package postgres

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// Most changes of the catalog end all cached queries. Two that deploys and jobs make all the time do not: a table gets new
// files, or the publication gets further tables. client/sqlcache/DESIGN.md says why that is right.

// catalogVersion is from one snapshot, before the rest of the catalog is read.
type catalogVersion struct {
	state         string            // catalogState
	version       string            // sqldeps.SchemaVersion
	meaning       string            // sqldeps.Meaning
	formerMeaning string            // the same, with only the members of the catalog before
	members       []uint32          // the publication's rows for its tables
	tableVersions map[uint32]string // the xmin of each table
	roles         map[string]string // the memberships of each role
}

var versionQuery = "SELECT " + strings.Join([]string{
	catalogState,
	sqldeps.SchemaVersion,
	sqldeps.Meaning("NULL"),
	sqldeps.Meaning("$2"),
	`ARRAY(SELECT r.oid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $1::text::name)`,
	`(SELECT json_object_agg(oid, xmin::text) FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p') AND relpersistence <> 't')`,
	memberships,
}, ", ")

// readVersion reads the present version of the catalog. old is the catalog that was read before, or nil.
func (s *session) readVersion(ctx context.Context, conn *pgx.Conn, old *catalog) (v catalogVersion, err error) {
	members := []uint32{}
	if old != nil {
		members = append(members, old.members...)
	}
	row := conn.QueryRow(ctx, versionQuery, s.Publication(), members)
	err = row.Scan(&v.state, &v.version, &v.meaning, &v.formerMeaning, &v.members, &v.tableVersions, &v.roles)
	return v, err
}

// lineage is what a catalog has in common with the earlier ones of its session.
type lineage struct {
	number   int                 // counts the versions
	founded  int                 // the number of the last version that has ended all cached queries
	meanings []string            // of the versions since then, the present one last
	markers  map[uint32]*markers // by the oid of each published table and partition
}

const maxMeanings = 8

// succeed sets the lineage of a new version, whose markers were just read. old may be nil.
func (c *catalog) succeed(old *catalog) {
	c.meanings = []string{c.meaning}
	if old == nil {
		return
	}
	c.number = old.number + 1
	c.founded = c.number
	for _, m := range c.markers {
		m.since = c.number
	}
	if c.continues(old) {
		c.founded = old.founded
		c.meanings = slices.Compact(slices.Concat(old.meanings[max(0, len(old.meanings)-maxMeanings):], c.meanings))
		maps.Copy(c.markers, old.markers)
	}
}

// continues reports whether all statements that could be cached under an earlier catalog still mean the same.
func (c *catalog) continues(old *catalog) bool {
	for oid, was := range old.markers {
		is := c.markers[oid]
		if is == nil || is.table != was.table || !reflect.DeepEqual(is.columns, was.columns) {
			return false
		}
	}
	return c.formerMeaning == old.meaning && c.publication.hasMarkers() == old.publication.hasMarkers()
}

// touchedSince returns the prefixes of the markers of all tables whose rows in pg_class have changed. Their definitions are
// the same, but a change may have been undone in between.
func (c *catalog) touchedSince(old *catalog, namespace string) (prefixes []string) {
	for oid, m := range old.markers {
		if c.tableVersions[oid] != old.tableVersions[oid] {
			prefixes = append(prefixes, m.prefixes(namespace)...)
		}
	}
	return prefixes
}

// onlyAddsQueryTables reports whether the publication has all that it had, and its new tables concern no rule.
func (c *catalog) onlyAddsQueryTables(old *catalog) bool {
	was, is := &old.publication, &c.publication
	lost := func(member uint32) bool { return !slices.Contains(is.memberships, member) }
	forRule := func(table uint32) bool { return len(c.sources[table]) > 0 && !slices.Contains(was.tables, table) }
	return is.version == was.version && !slices.ContainsFunc(was.memberships, lost) && !slices.ContainsFunc(is.tables, forRule)
}

// followsNewTables is true for servers whose running streams send all later changes of a table that is added. The releases
// before May 2025 can miss them if a transaction writes the table meanwhile.
const followsNewTables = `SELECT current_setting('server_version_num')::int
	<@ '{[140018, 150000), [150013, 160000), [160009, 170000), [170005,)}'::int4multirange`

var errPublicationChanged = errors.New("the publication has changed")

// adoptNewTables returns an error if the publication's growth needs a new session, with its flush. It comes before the
// new tables are announced:
//
//	1 W writes a table. 2 The table is published. 3 R fills the old row. 4 W commits, and the stream lacks its change.
func (s *session) adoptNewTables(ctx context.Context, c, old *catalog) error {
	if !s.HasMarkers() || c.endsQueriesOf(old) || !c.onlyAddsQueryTables(old) {
		return errPublicationChanged
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.follower.Bound/4, 2*time.Second)) // the heartbeats must go on
	defer cancel()
	var reliable bool
	err := s.heart.QueryRow(ctx, followsNewTables).Scan(&reliable)
	if err != nil || !reliable || awaitOlderTransactions(ctx, s.heart) != nil {
		return errPublicationChanged
	}
	return nil
}
