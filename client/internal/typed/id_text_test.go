package typed

import (
	"encoding"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type lossy struct {
	Tenant string
	time.Time
}

type ownText[T any] struct {
	Tenant T
	time.Time
}

func (id ownText[T]) MarshalText() ([]byte, error) { return id.Time.MarshalText() }

// Ratio has no spelling but its String.
type Ratio struct{ value float64 }

func (r Ratio) String() string { return time.Duration(r.value).String() }

func TestWhichIDsLoseAField(t *testing.T) {
	for id, loses := range map[any]bool{
		lossy{}:               true,
		new(lossy):            true,
		[2]lossy{}:            true,
		struct{ lossy }{}:     true,
		struct{ Day lossy }{}: true,
		struct {
			Day  lossy
			Shop *int
		}{}: true,
		struct {
			*time.Time
			shop int
		}{}: true,
		struct {
			encoding.TextMarshaler
			Shop int
		}{}: true,
		struct {
			Ratio
			Shop *int
		}{}: true,

		time.Time{}:              false,
		ownText[int]{}:           false,
		new(ownText[int]):        false,
		struct{ time.Time }{}:    false,
		struct{ ownText[int] }{}: false,
		struct {
			Tenant string
			Day    time.Time
		}{}: false,
		struct {
			time.Time
			_ int
		}{}: false,
		struct { // neither method is promoted
			time.Time
			netip.Addr
		}{}: false,
	} {
		_, found, err := idPart(reflect.TypeOf(id))
		require.NoError(t, err, "%T", id)
		require.Equal(t, loses, found.Loss != nil, "%T: %v", id, found.Loss)
	}
}
