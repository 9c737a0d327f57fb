package pgxcache

import (
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"
)

func TestEachChangeOfATypeMapIsFound(t *testing.T) {
	_, areDefault := describeTypes(pgtype.NewMap())
	require.True(t, areDefault)
	texts := make(map[string]bool)
	changes := []func(*pgtype.Map){
		func(m *pgtype.Map) {
			m.RegisterType(&pgtype.Type{Name: "mood", OID: 20000, Codec: new(pgtype.EnumCodec)})
		},
		func(m *pgtype.Map) {
			m.RegisterType(&pgtype.Type{Name: "mood", OID: 20000, Codec: pgtype.ByteaCodec{}})
		},
		func(m *pgtype.Map) { m.RegisterDefaultPgType(uint8(0), "text") },
		func(m *pgtype.Map) { m.TryWrapScanPlanFuncs = m.TryWrapScanPlanFuncs[1:] },
	}
	for range 2 {
		for _, change := range changes {
			m := pgtype.NewMap()
			change(m)
			text, areDefault := describeTypes(m)
			require.False(t, areDefault)
			texts[text] = true
		}
	}
	require.Len(t, texts, len(changes))
}
