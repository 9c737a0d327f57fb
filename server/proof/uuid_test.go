package proof

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestMisspelledUUIDs(t *testing.T) {
	c := newCoverage([]api.Mapping{{Database: api.MySQLDatabase + "shop", Prefixes: []string{"Café:"}}, {Database: "1/5", Prefixes: []string{"pg:"}}})
	for _, id := range []string{"ad444840-9dc0-41d1-b245-5ffdce74fad2", "ad4448409dc041d1b2455ffdce74fad2"} {
		for _, usual := range []string{id, strings.ToUpper(id), id + "," + strings.ToUpper(id), strings.Repeat("語", 40)} {
			assert.False(t, c.MisspellsUUID([]byte("Café:"+usual)), usual)
		}
		for _, unusual := range []string{"A" + id[1:], "á" + id[1:], id + "%20"} {
			assert.True(t, c.MisspellsUUID([]byte("Café:"+unusual)), unusual)
			assert.False(t, c.MisspellsUUID([]byte("pg:"+unusual)), unusual)
		}
	}
}
