package postgres

import (
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

type keyList []string

func (l *keyList) Key(key string)     { *l = append(*l, key) }
func (l *keyList) KeyOnce(key string) { l.Key(key) }

func decoderWithMarkers() *decoder {
	d := &decoder{session: &session{Database: &Database{Mapping: new(follow.Mapping)}}}
	d.catalog.Store(&catalog{lineage: lineage{markers: map[uint32]*markers{7: {table: "sql:public.t:", columns: []sqldeps.Column{{Name: "n", Type: "integer"}}}}}})
	return d
}

// marked returns the keys for a change of the column n from 1 to 2.
func marked(d *decoder, oid uint32, flags uint8) []string {
	r := &pglogrepl.RelationMessage{Columns: []*pglogrepl.RelationMessageColumn{{Name: "n", Flags: flags}}}
	old, now := tuple{{'t', []byte("1")}}, tuple{{'t', []byte("2")}}
	var keys keyList
	d.mark(&keys, oid, []follow.Row{&row{relation: r, values: old, old: old}, &row{relation: r, values: now, old: old}})
	return keys
}

// Q6: 1 A partition is added, written and dropped between two heartbeats. 2 Its changes have no marker.
func TestSchedule_Q6_ChangeOfAnUnknownTable(t *testing.T) {
	require.Equal(t, []string{"sql:schema"}, marked(decoderWithMarkers(), 8, 1))
}

func TestSchedule_Q13_OldAndNewValues(t *testing.T) {
	d := decoderWithMarkers()
	require.Equal(t, []string{"sql:public.t:", "sql:public.t:n=1", "sql:public.t:n=2"}, marked(d, 7, 1))
	require.Contains(t, marked(d, 7, 0), "sql:schema", "the column has left the identity, and no heartbeat has seen that")

	d.catalog.Store(&catalog{lineage: lineage{markers: map[uint32]*markers{7: {table: "sql:public.t:", since: 1}}}})
	require.Contains(t, marked(d, 7, 1), "sql:schema", "values of the old catalog depend on the column")
}
