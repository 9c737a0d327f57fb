package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/shard"
)

// shards is the product's default. With fewer, a command for all shards is too quick to meet a move.
const shards = 1024

// Rows are in a few shards only, so that a shard that moves has values, and a cluster in doubt is soon fenced.
var (
	commonShards = everyNth(0, 1, 63)
	// Every 64th shard is in the same partition of a node's memory. That takes more than its fair share, and the others take it back.
	crowdedShards = everyNth(0, 64, 12)
	// The shards of the tag storm have no other rows, so that they move quickly. A node visits them last.
	stormShards = everyNth(63, 64, 4)
	// The pipelined deletes have so few shards that they meet the one that moves.
	pipelineShards = everyNth(65, 1, 2)
)

func everyNth(first, n uint32, count int) (list []uint32) {
	for i := range uint32(count) {
		list = append(list, first+i*n)
	}
	return list
}

// family is a set of rows with the same level and size.
type family struct {
	name   string // the kind of its typed cache
	level  level
	count  int
	size   int      // of a value, in bytes
	tagged int      // so many of the rows have a tag. The server has a faster path for the others
	perTag int      // rows with the same tag
	shards []uint32 // that have its rows; nil: commonShards

	rows []*row
	tags [][]*row
}

// row is a row of the table item, and its key in the cache.
type row struct {
	family *family
	id     int64
	key    string
	tag    string // empty: none
	shard  uint32
	knowledge
}

// table has the rows of all families. It does not change during a run.
type table struct {
	families []*family
	byID     map[int64]*row
	all      []*row
}

// add makes the rows of a family, at version 1.
func (t *table) add(f family) *family {
	if f.shards == nil {
		f.shards = commonShards
	}
	id := int64(0)
	if len(t.all) == 0 {
		t.byID = map[int64]*row{}
	} else {
		id = t.all[len(t.all)-1].id + 1
	}
	for ; len(f.rows) < f.count; id++ {
		key := fmt.Appendf(nil, "%s:%d", f.name, id)
		in := uint32(shard.Of(key, shards))
		if !slices.Contains(f.shards, in) {
			continue
		}
		r := &row{family: &f, id: id, key: string(key), shard: in}
		r.committed = 1
		if n := len(f.rows); n < f.tagged {
			if n%f.perTag == 0 {
				f.tags = append(f.tags, nil)
			}
			r.tag = fmt.Sprintf("%s-%d", f.name, n/f.perTag)
			f.tags[n/f.perTag] = append(f.tags[n/f.perTag], r)
		}
		f.rows, t.all, t.byID[id] = append(f.rows, r), append(t.all, r), r
	}
	t.families = append(t.families, &f)
	return &f
}

// value returns the cached form of a version: key and version, repeated up to the size of the family.
func (r *row) value(version int64) []byte {
	unit := fmt.Appendf(nil, "%s %d ", r.key, version)
	return bytes.Repeat(unit, 1+r.family.size/len(unit))
}

// versionOf returns false for the value of another row, and for one that is damaged or mixes two versions.
func (r *row) versionOf(value []byte) (version int64, ok bool) {
	_, rest, _ := bytes.Cut(value, []byte(" "))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	version, err := strconv.ParseInt(string(digits), 10, 64)
	return version, err == nil && bytes.Equal(value, r.value(version))
}

func idsOf(rows []*row) []int64 {
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
	}
	return ids
}

func keysOf(rows []*row) []string {
	keys := make([]string, len(rows))
	for i, r := range rows {
		keys[i] = r.key
	}
	return keys
}

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }
