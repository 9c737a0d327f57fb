package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// dialHandshake is the dialer's side of the handshake. After an error the connection is
// unusable.
func dialHandshake(nc net.Conn, cfg *Config, stream byte, want string, of connID) (Hello, error) {
	if err := nc.SetDeadline(time.Now().Add(cfg.times.handshake)); err != nil {
		return Hello{}, err
	}
	ours := cfg.Hello()
	ours.conn = of
	if err := ours.check(cfg.CheckName); err != nil {
		return Hello{}, err
	}
	if _, err := nc.Write(ours.append([]byte{stream})); err != nil {
		return Hello{}, fmt.Errorf("send hello: %w", err)
	}
	theirs, v, err := readHello(nc, cfg.CheckName)
	if err != nil {
		return Hello{}, noHello(cfg, nc.RemoteAddr().String(), ours.Joining(), unexpectedEOF(err))
	}
	no := checkHello(ours, theirs, v, nc, stream, want, cfg)
	// The other verdict is read before this one is written: over a connection without buffers
	// both sides would wait for the other to read.
	said, err := readVerdict(nc)
	if err == nil {
		_, err = nc.Write(appendVerdict(nil, no))
	}
	switch {
	case no != nil:
		return theirs, no
	case said != nil:
		reportRemoval(ours, theirs, said, cfg)
		return theirs, said
	case err != nil:
		return Hello{}, fmt.Errorf("no verdict from %s: %w", nc.RemoteAddr(), unexpectedEOF(err))
	}
	return theirs, nc.SetDeadline(time.Time{})
}

// acceptHandshake is the listener's side, after the first byte. begin is called before the
// reply to an accepted hello. The reply has the clock's time.
func acceptHandshake(nc net.Conn, cfg *Config, stream byte, clock func() int64, begin func(connID) error) (Hello, error) {
	theirs, v, err := readHello(nc, cfg.CheckName)
	if err != nil {
		return Hello{}, unexpectedEOF(err)
	}
	ours := cfg.Hello()
	if err := ours.check(cfg.CheckName); err != nil {
		return Hello{}, err
	}
	no := checkHello(ours, theirs, v, nc, stream, "", cfg)
	if no == nil && stream == peerFrames {
		if err := begin(theirs.conn); err != nil {
			return theirs, err
		}
		ours.clock = clock()
	}
	if _, err := nc.Write(appendVerdict(ours.append(nil), no)); err != nil {
		return Hello{}, fmt.Errorf("reply to the hello: %w", err)
	}
	// The dialer's verdict is read even after a refusal: closing a connection with unread bytes
	// resets it, and the refusal would be lost.
	said, err := readVerdict(nc)
	switch {
	case no != nil:
		return theirs, no
	case err != nil:
		return Hello{}, fmt.Errorf("no verdict: %w", unexpectedEOF(err))
	case said != nil:
		reportRemoval(ours, theirs, said, cfg)
		return theirs, said
	}
	return theirs, nc.SetDeadline(time.Time{})
}

// reportRemoval calls OnRemoved if another member of this node's cluster refuses this node as
// removed. Its verdict is about the birth in our hello.
func reportRemoval(ours, theirs Hello, said *Refusal, cfg *Config) {
	if said.Reason == Removed && cfg.OnRemoved != nil && !ours.Joining() && ours.Cluster == theirs.Cluster && ours.Incarnation == theirs.Incarnation {
		cfg.OnRemoved(theirs)
	}
}

func checkHello(ours, theirs Hello, v uint16, nc net.Conn, stream byte, want string, cfg *Config) *Refusal {
	if v != version {
		return refuseVersion(ours.Node, v, nc.RemoteAddr().String())
	}
	no := refuse(ours, theirs, stream, want, cfg)
	if no != nil && no.Reason == OtherIncarnation && ours.Incarnation < theirs.Incarnation && cfg.OnSuperseded != nil {
		cfg.OnSuperseded()
	}
	return no
}

// unexpectedEOF replaces an io.EOF within a message, which would look like an orderly end.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
