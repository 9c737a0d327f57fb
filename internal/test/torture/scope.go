package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"
)

// scope is to a run what testing.T is to a test: it collects failures, and removes what the run has made. The first failure
// ends the run. Any goroutine may use it.
type scope struct {
	ctx context.Context // ends with the run
	end context.CancelFunc

	mu       sync.Mutex
	failures []string
	cleanups []func()
}

// failf records a failure other than a violation.
func (s *scope) failf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failures) < 10 { // hundreds of connections may see the same fault
		s.failures = append(s.failures, fmt.Sprintf(format, args...))
	}
	s.end()
}

func (s *scope) failed() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.failures)
}

// Fatalf ends the calling goroutine. It records the failure unless the run has ended, which makes waits fail.
func (s *scope) Fatalf(format string, args ...any) {
	if s.running() {
		s.failf(format, args...)
	}
	runtime.Goexit()
}

func (s *scope) Fatal(args ...any) { s.Fatalf("%s", fmt.Sprint(args...)) }

func (s *scope) must(err error) {
	if err != nil {
		s.Fatal(err)
	}
}

// Failed is always false: package process would keep the directories of a failed test.
func (s *scope) Failed() bool { return false }

func (s *scope) Helper() {}

func (s *scope) Logf(format string, args ...any) { fmt.Printf(format+"\n", args...) }

func (s *scope) Cleanup(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cleanups = append(s.cleanups, f)
}

// close calls the functions of Cleanup, the last one first. Nothing may call Cleanup meanwhile.
func (s *scope) close() {
	for _, f := range slices.Backward(s.cleanups) {
		f()
	}
}

func (s *scope) running() bool { return s.ctx.Err() == nil }

// sleep returns false if the run has ended.
func (s *scope) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
	return s.running()
}

// await calls a function that only waits and takes no context. If the run ends first, await ends the calling goroutine.
func (s *scope) await(wait func()) {
	done := make(chan struct{})
	go func() {
		wait()
		close(done)
	}()
	select {
	case <-done:
	case <-s.ctx.Done():
		runtime.Goexit()
	}
}
