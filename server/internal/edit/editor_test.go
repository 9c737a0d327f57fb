package edit

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
)

// A repeated delete of a durable key spares only a value that does not continue the one that it meant.
func TestOnlySetAndAddCreateAValue(t *testing.T) {
	for name, tc := range map[string]struct {
		req              protocol.Request
		found, continues bool
	}{
		"set":                  {protocol.Request{Verb: protocol.VerbMS, Mode: 'S'}, true, false},
		"add":                  {protocol.Request{Verb: protocol.VerbMS, Mode: 'E'}, false, false},
		"replace":              {protocol.Request{Verb: protocol.VerbMS, Mode: 'R'}, true, true},
		"set with a version":   {protocol.Request{Verb: protocol.VerbMS, Mode: 'S', HasCompareCAS: true, CompareCAS: 7}, true, true},
		"cas":                  {protocol.Request{Verb: protocol.VerbCAS, CompareCAS: 7}, true, true},
		"append":               {protocol.Request{Verb: protocol.VerbAppend}, true, true},
		"append that vivifies": {protocol.Request{Verb: protocol.VerbMS, Mode: 'A', HasVivify: true}, false, false},
		"incr":                 {protocol.Request{Verb: protocol.VerbIncr}, true, true},
	} {
		ed := Editor{req: &tc.req, maxItem: 100}
		cur := lease.Current{Found: tc.found}
		if tc.found {
			cur.Item = lease.Item{Value: []byte("1"), Version: 7}
		}
		edit := ed.Edit(&cur)
		assert.Equal(t, Stored, ed.Result, name)
		assert.Equal(t, tc.continues, edit.Item.Continues, name)
	}
}
