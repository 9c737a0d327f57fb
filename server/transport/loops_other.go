//go:build !linux

package transport

import "errors"

// loops are the event loops; there are none here.
type loops struct{}

func startLoops(*Transport, int) (*loops, error) {
	return nil, errors.New("event loops need Linux")
}

func (*loops) adopt(*handshake, *tlsConn) error { return errors.ErrUnsupported }

func (*loops) serve()  {}
func (*loops) refuse() {}
func (*loops) stop()   {}
