package command

import (
	"fmt"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/internal/watch"
)

// Stream writes events to a watcher until it disconnects or the server stops. A watcher that
// does not read misses lines, and delays only itself. As in memcached, its input is ignored.
func (c *clientConn) Stream(nc net.Conn) error {
	c.conn.Calls = nil // they belong to a thread that serves other connections
	c.node.Log.Info("connection is a watcher now", "peer", c.remote, "kinds", c.watcher.Kinds.String())
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return err
	}
	ignored := make(chan struct{})
	go func() {
		defer close(ignored)
		c.ignore(nc)
	}()
	err := c.writeLines(nc)
	_ = nc.Close() // ends ignore; an error is the client's
	<-ignored
	return err
}

func (c *clientConn) writeLines(nc net.Conn) error {
	var lines []byte
	for more := true; more; {
		lines, more = c.watcher.Next(lines)
		if len(lines) == 0 {
			continue
		}
		if !c.followUsers() || c.auth.rightsOn(nil)&access.Administer == 0 {
			return nil
		}
		n, err := nc.Write(lines)
		c.node.Transport.BytesWritten.Add(uint64(n))
		if err != nil {
			return fmt.Errorf("cannot write to the watcher: %w", err)
		}
	}
	return nil
}

// ignore reads the client's input until the client disconnects, and then ends the stream.
//
// A stop ends the input of all connections at once. A watcher stays until the other connections
// are closed, to report that.
func (c *clientConn) ignore(nc net.Conn) {
	if c.node.Context.Err() != nil {
		// Stop set its deadline before Stream removed it.
		_ = nc.SetReadDeadline(time.Now()) // if this fails, the next read fails as well
	}
	buf := make([]byte, 512)
	for {
		n, err := nc.Read(buf)
		c.node.Transport.BytesRead.Add(uint64(n))
		if err != nil {
			break
		}
	}
	if c.node.Context.Err() != nil {
		<-c.node.Watchers.Done()
	}
	_ = nc.SetWriteDeadline(time.Now().Add(watch.LastLinesTimeout)) // if this fails, the connection is closed already
	c.watcher.End()
}
