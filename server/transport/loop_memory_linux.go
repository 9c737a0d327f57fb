package transport

import "context"

// memoryWait is the pause of a loop's connection for the budget. A goroutine waits in its place, and then posts it.
type memoryWait struct {
	cancel   context.CancelFunc
	granted  chan int
	forReply bool
}

// pauseFor pauses the connection until it has n bytes for a request or a reply.
func (c *loopConn) pauseFor(n int, forReply bool) {
	ctx, cancel := context.WithCancel(context.Background())
	w, held, await := &memoryWait{cancel, make(chan int, 1), forReply}, c.counted, c.t.Budget.Await
	if forReply {
		await = c.queue.AwaitRoom
	}
	c.memory, c.more, c.paused = w, true, true
	go func() {
		if !await(ctx, n, held) {
			n = 0
		}
		w.granted <- n
		c.loop.post(c)
		close(w.granted)
	}()
}

// endPause ends the wait, with whatever it has got. Afterwards the goroutine does not touch the loop any more.
func (c *loopConn) endPause() {
	w := c.memory
	if w == nil {
		return
	}
	c.memory = nil
	w.cancel()
	for n := range w.granted {
		c.granted += n
		if n > 0 && w.forReply {
			c.handler.Grant()
		}
	}
}

// lacksMemory reports whether the connection still waits for the budget.
func (c *loopConn) lacksMemory() bool { return c.memory != nil && len(c.memory.granted) == 0 }

// mayReply reports whether the next batch can be composed at once, and reserves the room for which the last one has asked.
func (c *loopConn) mayReply(room int) bool {
	if room == 0 {
		return !c.t.Budget.Low() || c.queue.CaughtUp()
	}
	if !c.queue.CaughtUp() || !c.t.Budget.Reserve(room) {
		return false
	}
	c.granted += room
	c.handler.Grant()
	return true
}
