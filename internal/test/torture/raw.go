package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/test/wire"
)

// rawTimeout is longer than a node takes to give up a forwarded request.
const rawTimeout = 3 * time.Second

// rawConn is a client without the Go library. It sends all requests to one node, which forwards those of other owners.
type rawConn struct {
	wire.Pipeline
	run  *run
	node string
}

// dial returns a connection that lasts for the rest of the run.
func (r *run) dial(node int) *rawConn {
	c := &rawConn{Pipeline: wire.Pipeline{Addr: r.listen[node], Timeout: rawTimeout}, run: r, node: nodeName(node)}
	r.Cleanup(c.Close)
	return c
}

func (r *run) dialAll() (conns []*rawConn) {
	for i := range nodeCount {
		conns = append(conns, r.dial(i))
	}
	return conns
}

func (c *rawConn) send(requests []byte) bool { return c.Send(requests) == nil }

// receive returns false if the connection is lost. A reply other than the expected ones and SERVER_ERROR fails the run.
func (c *rawConn) receive(expected ...string) (wire.Reply, bool) {
	reply, err := c.Receive()
	switch {
	case errors.Is(err, wire.ErrMalformed):
		c.run.failf("%s: %v", c.node, err)
	case err == nil && reply.Code() != "SERVER_ERROR" && !slices.Contains(expected, reply.Code()):
		c.run.failf("%s replied %q in place of one of %v", c.node, reply, expected)
		c.Close()
		return reply, false
	}
	return reply, err == nil
}

// get reads rows by one get of memcached, and fills nothing.
func (c *rawConn) get(rows []*row) {
	request, reads := []byte("get"), map[string]read{}
	for _, row := range rows {
		request, reads[row.key] = fmt.Append(request, " ", row.key), beginRead(row)
	}
	if !c.send(append(request, "\r\n"...)) {
		return
	}
	for {
		reply, ok := c.receive("VALUE", "END")
		if !ok || reply.Code() != "VALUE" {
			return
		}
		rd, asked := reads[reply.Words[1]]
		if !asked {
			c.run.failf("%s replied %q to %q", c.node, reply, request)
			return
		}
		c.run.figures.add("reads by: get", 1)
		c.run.check(rd, reply.Data, "get at "+c.node)
	}
}

// lease is the right to fill a row.
type lease struct {
	row   *row
	token string
	doubt uint64 // the token at which the database must be fenced first; 0: none
}

// leaseGet reads rows by a pipeline of lg, and returns the leases that it got.
func (c *rawConn) leaseGet(rows []*row) (leases []lease) {
	var requests []byte
	reads := make([]read, len(rows))
	for i, row := range rows {
		requests, reads[i] = fmt.Appendf(requests, "lg %s v D e2000\r\n", row.key), beginRead(row)
	}
	if !c.send(requests) {
		return nil
	}
	for _, rd := range reads {
		reply, ok := c.receive("VA", "LE", "WT", "QU")
		if !ok {
			break
		}
		switch reply.Code() {
		case "VA":
			c.run.figures.add("reads by: lg", 1)
			c.run.check(rd, reply.Data, "lg at "+c.node)
		case "LE":
			l := lease{row: rd.row}
			l.token, _ = reply.Flag("L")
			if text, ok := reply.Flag("D"); ok {
				var err error
				l.doubt, err = strconv.ParseUint(text, 10, 64)
				c.run.must(err)
			}
			leases = append(leases, l)
		}
	}
	return leases
}

// loadLeased fences the database for the leases in doubt, and then reads the rows. It returns nil after an error.
func (r *run) loadLeased(leases []lease) versions {
	if len(leases) == 0 {
		return nil
	}
	rows, doubts := make([]*row, len(leases)), map[uint32]uint64{}
	for i, l := range leases {
		rows[i] = l.row
		if l.doubt > 0 {
			doubts[l.row.shard] = max(doubts[l.row.shard], l.doubt)
		}
	}
	for shard, token := range doubts {
		if r.fence.Fence(r.ctx, r.clusterID, shard, token) != nil {
			return nil
		}
	}
	loaded, _ := r.load(r.ctx, r.db, rows...) // after an error the leases expire
	return loaded
}

// fill stores what loadLeased has returned.
func (c *rawConn) fill(leases []lease, loaded versions) {
	if len(leases) == 0 || loaded == nil {
		return
	}
	var requests []byte
	for _, l := range leases {
		value := l.row.value(loaded[l.row.id])
		requests = fmt.Appendf(requests, "ls %s %d L%s T600", l.row.key, len(value), l.token)
		if l.row.tag != "" {
			requests = fmt.Append(requests, " G", l.row.tag)
		}
		if l.doubt > 0 {
			requests = append(requests, " D"...)
		}
		requests = fmt.Appendf(requests, "\r\n%s\r\n", value)
	}
	if !c.send(requests) {
		return
	}
	for range leases {
		if _, ok := c.receive("HD", "NS"); !ok {
			return
		}
	}
}

// readThrough reads rows, and fills those that are missing.
func (c *rawConn) readThrough(rows []*row) {
	leases := c.leaseGet(rows)
	c.fill(leases, c.run.loadLeased(leases))
}

// invalidate sends a command that invalidates rows, and reports whether it was acknowledged.
func (c *rawConn) invalidate(verb, argument string, rows []*row, acknowledgements ...string) bool {
	in := beginInvalidation(rows...)
	if !c.send(fmt.Appendf(nil, "%s %s\r\n", verb, argument)) {
		return false
	}
	reply, ok := c.receive(acknowledgements...)
	if ok = ok && reply.Code() != "SERVER_ERROR"; ok {
		if hold, early := reply.Flag("H"); early {
			wait, err := time.ParseDuration(hold + "ms")
			c.run.must(err)
			c.run.figures.add(earlyReply, 1)
			time.Sleep(wait)
		}
		in.acknowledged(verb + " at " + c.node)
	}
	return ok
}

// flushPrefixes sends a pipeline of lp that invalidates rows, and reports whether all were acknowledged.
func (c *rawConn) flushPrefixes(prefixes []string, rows []*row) bool {
	in := beginInvalidation(rows...)
	if !c.send([]byte("lp " + strings.Join(prefixes, "\r\nlp ") + "\r\n")) {
		return false
	}
	all := true
	for range prefixes {
		reply, ok := c.receive("HD")
		if !ok {
			return false
		}
		all = all && reply.Code() == "HD"
	}
	if all {
		in.acknowledged("lp at " + c.node)
	}
	return all
}
