package protocol

import (
	"encoding/binary"
	"strconv"
	"time"
)

// Changes is the reply to lu.
type Changes struct {
	Position uint64        // for the next request
	Hashes   []byte        // of the changed keys, with eight bytes each, the highest first
	Served   ServedShards  // nil unless the list has restarted, so that any key may have changed
	Lease    time.Duration // 0 is none
}

// ServedShards has the number of a cluster's shards in four bytes, the highest first, and then a bit for each shard, the lowest first.
type ServedShards []byte

// NewServedShards returns an empty set.
func NewServedShards(count uint32) ServedShards {
	return append(binary.BigEndian.AppendUint32(nil, count), make([]byte, (count+7)/8)...)
}

// Count returns the number of the cluster's shards, or 0 if the set is malformed.
func (s ServedShards) Count() uint32 {
	if len(s) < 4 || uint64(len(s)-4) != (uint64(binary.BigEndian.Uint32(s))+7)/8 {
		return 0
	}
	return binary.BigEndian.Uint32(s)
}

// Has reports whether a shard is in the set.
func (s ServedShards) Has(shard uint32) bool { return s[4+shard/8]&(1<<(shard%8)) != 0 }

// Set adds or removes a shard.
func (s ServedShards) Set(shard uint32, served bool) {
	if s.Has(shard) != served {
		s[4+shard/8] ^= 1 << (shard % 8)
	}
}

// parseLU parses lu: <prefix> <flags>*.
func (p *Parser) parseLU() {
	p.leaseKey()
	for flag, arg := p.nextFlag(); flag != 0; flag, arg = p.nextFlag() {
		switch flag {
		case 'a':
			p.req.Ack, p.req.HasAck = p.u64(flag, arg)
		case 'N':
			p.req.Near = p.bare(flag, arg)
		default:
			p.badFlag(flag)
		}
	}
	p.leaseDone()
}

// AppendChanges appends the reply to lu.
func AppendChanges(dst []byte, e *Echo, c *Changes) []byte {
	data := c.Hashes
	if c.Served != nil {
		data = c.Served
	}
	dst = strconv.AppendInt(append(dst, "VA "...), int64(len(data)), 10)
	dst = appendIf(appendFlag(e.appendTo(dst, nil), 'c', c.Position), c.Served != nil, 'X')
	if c.Lease > 0 {
		dst = appendMillis(dst, 'N', c.Lease)
	}
	return appendData(append(dst, '\r', '\n'), data)
}

// AppendNoList appends the reply of a node that confirms nothing at present.
func AppendNoList(dst []byte, e *Echo) []byte {
	return append(e.appendTo(append(dst, "EN"...), nil), '\r', '\n')
}
