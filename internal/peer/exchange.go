package peer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"
)

// thisProcess is the number of the connection of each Exchange, which is alone in its lane. By it a
// listener tells its own node from a copy of the data directory; addresses do not show that behind NAT.
var thisProcess = rand.Uint64()

// Exchange sends one request to an address, over a connection of its own, and returns the reply
// and which node sent it. A joining node needs it, as it knows only addresses. A refusal by
// either side is a *Refusal.
func Exchange(ctx context.Context, cfg Config, addr string, kind Kind, payload []byte) ([]byte, Hello, error) {
	cfg = cfg.withDefaults()
	if len(payload) > cfg.MaxPayload {
		return nil, Hello{}, fmt.Errorf("%w: %d bytes, at most %d", ErrTooLong, len(payload), cfg.MaxPayload)
	}
	nc, from, err := cfg.connect(ctx, addr, peerFrames, "", connID{lane: rand.Uint64(), number: thisProcess})
	if err != nil {
		return nil, from, err
	}
	defer func() { _ = nc.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	fail := func(err error) ([]byte, Hello, error) {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, from, fmt.Errorf("ask %s at %s: %w", from.Node, addr, unexpectedEOF(err))
	}
	if _, err := nc.Write(appendFrame(nil, kind, 1, 0, len(payload), payload)); err != nil {
		return fail(err)
	}
	in := frames{src: nc, max: cfg.MaxPayload}
	f, err := in.next()
	switch {
	case err != nil:
		return fail(err)
	case f.kind == moved:
		return fail(ErrMoved)
	case f.kind == failed && len(f.payload) > 0:
		return fail(errors.New(printable(f.payload[1:])))
	case f.kind != kind|replyBit || f.id != 1:
		return fail(fmt.Errorf("%w: unexpected reply of kind %#x", errFrame, byte(f.kind)))
	}
	return f.payload, from, nil
}

// DialRaft opens a raft stream to a node at an address, after the handshake. If another node
// replies there, the error is a *Refusal: raft does not check which node acknowledges.
func DialRaft(ctx context.Context, cfg Config, addr, node string) (net.Conn, error) {
	cfg = cfg.withDefaults()
	nc, _, err := cfg.connect(ctx, addr, raftStream, node, connID{})
	return nc, err
}
