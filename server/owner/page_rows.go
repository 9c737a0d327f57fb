package owner

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// The part of a Page that is on disk. The index has no keys, so each row in the page's range is read.

type pageRow struct {
	shard    *localShard
	position Position
	number   uint64
}

var errRowNotRead = unavailable("the disk tier did not return a row in time")

// maxRows returns how many rows a page reads of a group: always more than are likely to have one position.
func (p *pager) maxRows() int { return max(16, min(rowsPerPage, p.w.tier.RowsIn(bytesPerPage))) }

// findRows returns the rows of a group from a position up to Next. It moves Next back if they are too many.
func (p *pager) findRows(b *bucket, from Position) (rows []pageRow) {
	most := p.maxRows()
	cut := func() {
		if len(rows) > most {
			slices.SortFunc(rows, func(x, y pageRow) int { return cmp.Compare(x.position, y.position) })
			rows, p.Next = rows[:most], rows[most].position
		}
	}
	pause := func() {
		b.mu.Unlock()
		if len(rows) > 2*most {
			cut()
		}
		b.mu.Lock()
	}
	b.mu.Lock()
	for id := from.group(); id < len(p.w.shards); id += groups {
		s := &p.w.shards[id]
		s.store.rows.Each(pause, func(high uint32, number uint64) {
			if at := from.with(uint64(high) << 32); s.open && at >= from && at < p.Next {
				rows = append(rows, pageRow{s, at, number})
			}
		})
		pause()
	}
	b.mu.Unlock()
	cut()
	p.rows += len(rows)
	return rows
}

func (p *pager) addRows(rows []pageRow) error {
	numbers := make([]uint64, len(rows))
	for i := range rows {
		numbers[i] = rows[i].number
	}
	for i, data := range p.w.tier.Read(numbers, copyReadLimit) {
		if err := p.addRow(rows[i], data); err != nil {
			return err
		}
	}
	return nil
}

func (p *pager) addRow(row pageRow, data []byte) error {
	s := row.shard
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if err := s.checkGate(p.now); err != nil {
		return err
	}
	_, indexed := s.store.rows.Find(uint64(row.position) << 32)
	if indexed && data == nil {
		return errRowNotRead
	}
	var r record
	if _, ok := r.read(data, p.w.origin); ok && indexed && bytes.HasPrefix(r.key, p.prefix) && p.w.valid(s, &r, p.now) {
		p.add(r.key, r.Item, !s.store.part.Has(shard.Hash(r.key), r.key))
	}
	return nil
}
