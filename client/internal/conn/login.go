package conn

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// maxLogin is the maximum length of user name, space and password together.
const maxLogin = 16384

// CheckLogin returns an error if the protocol cannot carry the user name and password.
func CheckLogin(user, password string) error {
	switch {
	case user == "" && password == "":
		return nil
	case user == "":
		return fmt.Errorf("%w: Password is set without Username", ErrInvalid)
	case strings.ContainsAny(user, " :\r\n\x00"):
		return fmt.Errorf("%w: Username contains a space, a colon or a line break", ErrInvalid)
	case strings.ContainsAny(password, "\r\n\x00"):
		return fmt.Errorf("%w: Password contains a line break", ErrInvalid)
	case len(user)+1+len(password) > maxLogin:
		return fmt.Errorf("%w: Username and Password are too long", ErrInvalid)
	}
	return nil
}

// logIn authenticates a new connection: the value of the first set is the user name and the
// password. It reads the reply, and no byte after it. A server without authentication
// stores the value with a negative expiry time, so that no client can read it.
func (o *Config) logIn(ctx context.Context, nc net.Conn) error {
	if o.Username == "" {
		return nil
	}
	// The end of the dial's context also interrupts the reads and writes here.
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	pair := o.Username + " " + o.Password
	if _, err := fmt.Fprintf(nc, "set auth 0 -1 %d\r\n%s\r\n", len(pair), pair); err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	line, err := readLine(nc)
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	if strings.HasPrefix(line, "HTTP/") {
		return fmt.Errorf("%w: this is an HTTP port; use the port for clients", ErrLogin)
	}
	if strings.Contains(line, tlsRequired) {
		return errPlaintext
	}
	if strings.HasPrefix(line, "SERVER_ERROR ") { // the node cannot decide at present, which is an outage and no wrong setting
		return fmt.Errorf("log in: %s", strings.TrimSpace(line))
	}
	if line != protocol.LineStored {
		return fmt.Errorf("%w: %s", ErrLogin, strings.TrimSpace(line))
	}
	if !stop() {
		return ctx.Err()
	}
	return nil
}

// readLine reads a line byte by byte, because the next reader needs the bytes after it.
func readLine(r io.Reader) (string, error) {
	var line []byte
	var b [1]byte
	for len(line) < 1024 {
		if _, err := io.ReadFull(r, b[:]); err != nil {
			return "", err
		}
		line = append(line, b[0])
		if b[0] == '\n' {
			return string(line), nil
		}
	}
	return "", ErrGarbage
}
