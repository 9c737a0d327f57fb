package node

import (
	"net"
	"strings"
	"time"
)

// notifySystemd sends a state to the service manager, if that has set NOTIFY_SOCKET; see sd_notify(3).
func (c *Command) notifySystemd(state string) {
	for _, variable := range c.environ {
		socket, ok := strings.CutPrefix(variable, "NOTIFY_SOCKET=")
		if !ok || socket == "" {
			continue
		}
		nc, err := net.Dial("unixgram", socket)
		if err == nil {
			_ = nc.SetDeadline(time.Now().Add(time.Second)) // the write reports an error, too
			_, err = nc.Write([]byte(state))
			nc.Close()
		}
		if err != nil {
			c.log.Warn("cannot notify systemd, which may therefore kill this process", "error", err)
		}
	}
}
