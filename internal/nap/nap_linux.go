package nap

import (
	"syscall"
	"time"
)

func sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	end, length := time.Now().Add(d), syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&length, nil)
	time.Sleep(time.Until(end)) // after a signal, and for the clock of testing/synctest
}
