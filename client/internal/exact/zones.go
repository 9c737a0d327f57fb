package exact

import (
	"bytes"
	"encoding/binary"
	"io/fs"
	"sync"
	"time"
)

// zone is what counts of a time's location. A fixed zone has no name.
type zone struct {
	name, abbreviation string
	offset             int
}

// zoneOf tells Local from the named zone of this machine, because the reader of a value may run in another one.
func zoneOf(t time.Time) (z zone) {
	z.abbreviation, z.offset = t.Zone()
	switch start, end := t.ZoneBounds(); {
	case z == zone{}:
		z.abbreviation = "UTC"
	case start.IsZero() && end.IsZero():
	case t.Location() == time.Local:
		z.name = "Local"
	default:
		z.name = t.Location().String()
	}
	return z
}

// HasSameZone reports whether a decoded time needs no repair.
func HasSameZone(was, is time.Time) bool {
	return was.Location() == is.Location() || zoneOf(was) == zoneOf(is)
}

// appendZone appends the repair of a time, if it needs one.
func appendZone(b []byte, was, is time.Time) []byte {
	if !was.Equal(is) || HasSameZone(was, is) {
		return b
	}
	z := zoneOf(was)
	if z.name != "" {
		return appendText(append(b, setZone), z.name)
	}
	return binary.AppendUvarint(appendText(append(b, setOffset), z.abbreviation), uint64(uint32(z.offset)))
}

func (r *reader) moveToZone(t *time.Time, op byte) {
	name := r.text()
	if op == setOffset {
		*t = t.In(time.FixedZone(string(name), int(int32(r.number()))))
		return
	}
	if r.zone == nil || !bytes.Equal(name, r.zoneName) {
		zone, err := loadLocation(string(name))
		if !r.succeeds(err) {
			return
		}
		r.zoneName, r.zone = name, zone
	}
	*t = t.In(r.zone)
}

var locations sync.Map // by their names

// loadLocation reads each location once. It takes only one spelling of a path, so that there are few.
func loadLocation(name string) (*time.Location, error) {
	if known, ok := locations.Load(name); ok {
		return known.(*time.Location), nil
	}
	if !fs.ValidPath(name) {
		return nil, errDamaged
	}
	location, err := time.LoadLocation(name)
	if err == nil {
		locations.Store(name, location)
	}
	return location, err
}
