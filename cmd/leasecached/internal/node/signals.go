package node

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// interruptDelay is how long after the first signal a ctrl-C still counts as a repetition of that signal.
const interruptDelay = time.Second

// handleSignals returns a context that ends at SIGTERM, SIGINT or one of the given signals.
//
// Only a later SIGINT ends the stop, which may be saving values. One request to stop often arrives twice, because an
// init system or a terminal signals the whole process group, and a start script passes its own signal on.
func (c *Command) handleSignals(more ...os.Signal) context.Context {
	// Without this, Go ends the process when it writes a log line after the reader of
	// stderr has exited. Any client could cause such a line.
	signal.Ignore(syscall.SIGPIPE)
	// As in memcached, a closed terminal does not stop the server.
	signal.Notify(c.reload, syscall.SIGHUP)

	stops := make(chan os.Signal, 2)
	signal.Notify(stops, append(more, syscall.SIGTERM, os.Interrupt)...)
	ctx, stop := context.WithCancel(context.Background())
	repeated, noteRepetition := context.WithCancel(context.Background())
	c.signalRepeated = repeated
	go func() {
		<-stops
		stop()
		time.AfterFunc(interruptDelay, func() { signal.Reset(os.Interrupt) })
		<-stops
		noteRepetition()
	}()
	return ctx
}

func (c *Command) logRepeatedSignal() {
	c.log.Warn("ignoring repeated signals while stopping; SIGKILL, or ctrl-C after the first second, ends the stop and loses unsaved values")
}
