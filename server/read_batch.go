package server

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// Successive reads of one connection that go to the same node are sent together, as a read
// batch. They have one place in the order of replies, one frame, and one reply. If the batch
// fails, or a part of it, or if the replies are too large for one frame, each of its remaining
// requests is sent by itself.
//
// A batch is open until another request of the connection needs a place, or until the
// connection's requests are executed. So it leaves before all later requests.

// The owner replies to a batch as a whole, so its size is limited.
const (
	maxReadBatch      = 64
	maxReadBatchBytes = 4 << 10
)

// addToReadBatch adds a request to the open batch, or begins one. It returns false if the
// request must be sent alone.
func (e *executor) addToReadBatch(req *protocol.Request, place route.Place, raw []byte) bool {
	if !route.Joins(req) || !plainRead(req) || place.Local || place.Node.ID == "" || len(raw) > maxReadBatchBytes {
		return false
	}
	f := e.readBatch
	if f == nil || len(e.out) > 0 || f.place.Node.ID != place.Node.ID || len(f.ends) == maxReadBatch || len(f.buf)+len(raw) > maxReadBatchBytes {
		o := e.countOutstanding()
		f = newForwardedRequest()
		f.srv, f.outstanding, f.verb, f.repeatable, f.place, f.lane = e.srv, o, req.Verb, true, place, e.lane
		f.deadline = e.deadline(req)
		f.slot.Owner = f
		e.placeSlot(&f.slot) // sends the previous batch
		f.plain, f.openIn = true, &o.reads
		o.reads.begin()
		e.readBatch = f
	}
	if t := e.takeTiming(); t.weight > 0 {
		t.weight += f.timing.weight
		f.timing = t
	}
	f.buf = append(f.buf, raw...)
	f.ends = append(f.ends, int32(len(f.buf)))
	f.openIn.add(shard.Hash(req.Key))
	return true
}

// sendReadBatch sends the open batch, if there is one.
func (e *executor) sendReadBatch() {
	f := e.readBatch
	if f == nil {
		return
	}
	e.readBatch = nil
	f.request = f.buf
	e.srv.budget.Add(len(f.buf))
	if err := f.send(e.calls); err != nil { // otherwise f may already be in use again
		f.handleReply(nil, false, err)
	}
}

// splitBatch sends each request of a batch by itself, except for the first done ones, whose
// replies are there. sent and err hold for each of them; without an error, the owner had no room
// for more replies, and the others are sent at once.
//
// Their replies have their own queue, and fill the slot of the batch when all are there. The
// lock of the connection's queue is taken under the lock of this one, never the other way
// round.
func (f *forwardedRequest) splitBatch(done int, replies []byte, sent bool, err error) {
	whole := new(reply.Whole)
	whole.Init(f.srv.heldLimit(), f.srv.budget, f.complete)
	begin := int32(0)
	var rest []*forwardedRequest
	for i, end := range f.ends {
		if i >= done {
			single := f.singleRead(f.buf[begin:end])
			whole.Place(&single.slot, replies)
			rest, replies = append(rest, single), nil
		}
		begin = end
	}
	whole.Seal(nil)
	for _, single := range rest {
		if err == nil {
			single.retry()
		} else {
			single.handleReply(nil, sent, err)
		}
	}
}

// singleRead returns one request of the batch, to be retried by itself.
func (f *forwardedRequest) singleRead(raw []byte) *forwardedRequest {
	single := newForwardedRequest()
	single.srv, single.outstanding, single.repeatable, single.place, single.lane, single.plain, single.deadline, single.split = f.srv, f.outstanding, true, f.place, f.lane, true, f.deadline, true
	single.buf = append(single.buf, raw...)
	single.request = single.buf
	parser := protocol.Parser{Limits: f.srv.limits}
	parser.Next(single.buf)
	req := parser.Request()
	single.verb, single.hash = req.Verb, shard.Hash(req.Key)
	single.srv.budget.Add(len(single.buf))
	single.slot.Owner = single
	return single
}

// handleBatchReply is handleReply for a read batch.
func (f *forwardedRequest) handleBatchReply(reply []byte, sent bool, err error) {
	if err == nil && len(reply) > 0 {
		switch reply[0] {
		case route.Done:
			f.complete(reply[1:])
			return
		case route.Part:
			done, some, wrong := route.ReadPart(reply[1:])
			if wrong == nil && done < len(f.ends) {
				// If a shard has moved, the owner rejects its request again.
				f.splitBatch(done, some, false, nil)
				return
			}
		case route.Unknown:
			err = errOwnerSession
		}
	}
	if err == nil {
		err = route.ErrAnswer
	}
	f.splitBatch(0, nil, sent, err)
}
