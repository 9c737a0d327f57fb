package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// processorTime returns what a process and its children have used.
func processorTime(pid int) (sum time.Duration) {
	const tick = 10 * time.Millisecond
	const firstTime, lastTime = 11, 14 // the fields after the name: user and system, of itself and of its ended children
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil { // it has just ended
		return 0
	}
	text := string(stat)
	for _, field := range strings.Fields(text[strings.LastIndex(text, ")")+1:])[firstTime : lastTime+1] {
		ticks, _ := strconv.Atoi(field) // the kernel has written it
		sum += time.Duration(ticks) * tick
	}
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // as above
	for field := range strings.FieldsSeq(string(children)) {
		child, _ := strconv.Atoi(field)
		sum += processorTime(child)
	}
	return sum
}

func ownUsage() (processor time.Duration, peakBytes int64) {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // its arguments are valid
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), usage.Maxrss << 10
}
