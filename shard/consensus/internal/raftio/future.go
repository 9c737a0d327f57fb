package raftio

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// Await returns the error of a future, or raft.ErrRaftShutdown once ended is closed. Raft never answers a future that is
// still in one of its queues at the shutdown:
//
//	1: an entry is committed, and queued for the state machine. 2: raft shuts down, and the state machine's goroutine
//	ends. 3: the proposer waits for ever.
//
// Raft's futures have the field ShutdownCh for this case, but raft sets it only for its own waits, and the type is not exported.
func Await(f raft.Future, ended chan struct{}) error {
	value := reflect.ValueOf(f)
	if value.Kind() == reflect.Pointer { // any other future has failed already
		value.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(ended))
	}
	return f.Error()
}
