package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// wire is the tun device, with the packets that are under way.
type wire struct {
	fd      int
	delay   time.Duration
	packets []packet
}

type packet struct {
	due  time.Time
	data []byte
}

// routes sends local packets for 127.0.0.1 into the device. When they come back, the rule for local addresses takes them.
const routes = `link set lo up
link set wire mtu 9000 txqueuelen 10000 up
route add 127.0.0.1 dev wire src 127.0.0.1 table 100
rule add pref 1 iif lo to 127.0.0.1 lookup 100
rule add pref 2 lookup local
rule del pref 0
`

func openWire(delay time.Duration) (*wire, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	device, err := unix.NewIfreq("wire")
	if err != nil {
		return nil, err
	}
	device.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, device); err != nil {
		return nil, fmt.Errorf("make a tun device: %w", err)
	}
	settings := map[string]string{"all/route_localnet": "1", "all/accept_local": "1", "all/rp_filter": "0", "wire/rp_filter": "0"}
	for name, value := range settings {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+name, []byte(value), 0); err != nil {
			return nil, err
		}
	}
	ip := command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(routes)
	return &wire{fd: fd, delay: delay}, ip.Run()
}

// carry has a thread of its own, because Go's timers are not exact below a millisecond.
func (w *wire) carry() error {
	runtime.LockOSThread()
	// Without this priority, which may be refused, the delay grows under load.
	_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0)
	buffer := make([]byte, 1<<16)
	for {
		if err := w.deliver(); err != nil {
			return fmt.Errorf("deliver a packet: %w", err)
		}
		n, err := unix.Read(w.fd, buffer)
		switch err {
		case nil:
			w.packets = append(w.packets, packet{time.Now().Add(w.delay), bytes.Clone(buffer[:n])})
		case unix.EAGAIN:
			w.sleep()
		default:
			return fmt.Errorf("take a packet: %w", err)
		}
	}
}

func (w *wire) deliver() error {
	for ; len(w.packets) > 0 && time.Until(w.packets[0].due) <= 0; w.packets = w.packets[1:] {
		if _, err := unix.Write(w.fd, w.packets[0].data); err != nil {
			return err
		}
	}
	return nil
}

// sleep returns when a packet arrives or is due.
func (w *wire) sleep() {
	wait := time.Second
	if len(w.packets) > 0 {
		wait = max(0, time.Until(w.packets[0].due))
	}
	timeout := unix.NsecToTimespec(int64(wait))
	_, _ = unix.Ppoll([]unix.PollFd{{Fd: int32(w.fd), Events: unix.POLLIN}}, &timeout, nil) // the next read finds any error
}
