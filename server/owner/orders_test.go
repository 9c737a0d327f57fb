package owner

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A command that visits shard after shard runs on one node of three, beside a change of the shards that the nodes serve.
// The test tries each such pair, on each node, in every order of their steps. orders_world_test.go has the nodes and the
// model that judges them after every step.
//
// One node is enough: a command is complete when each shard has been reported as done by some node, so each report
// must hold by itself, wherever the shard goes afterwards.
func TestSchedule_H14e_EveryOrder(t *testing.T) {
	for _, command := range orderedCommands {
		for _, change := range orderedChanges {
			t.Run(command.name+"/"+change.name, func(t *testing.T) {
				if change.twoMoves || command.name == "lw for a tag" { // these have the most steps
					process.NeedsTime(t)
				}
				var total outcome
				for _, on := range change.nodes {
					total.add(everyOrder(t, command, change, on))
				}
				t.Logf("%d orders", total.orders)
				// Nodes that dropped all values would pass the model.
				require.Greater(t, total.orders, len(change.nodes))
				if change.keepsValues && command.keepsValues {
					require.Positive(t, total.kept, "in no order did a value with another tag outlast the change")
				}
			})
		}
	}
}

// outcome counts orders, and those after which the shards still had their values with another tag.
type outcome struct{ orders, kept int }

func (o *outcome) add(more outcome) { o.orders, o.kept = o.orders+more.orders, o.kept+more.kept }

// everyOrder is a depth-first search. Each run starts with new nodes, repeats the choices of the run before up to the
// last one that has an alternative, and takes that.
func everyOrder(t *testing.T, command orderedCommand, change orderedChange, on nodeName) (total outcome) {
	var choices []bool // true: the change takes the next step
	for {
		var kept bool
		choices, kept = runInOrder(t, command, change, on, choices)
		total.orders++
		if kept {
			total.kept++
		}
		for len(choices) > 0 && choices[len(choices)-1] {
			choices = choices[:len(choices)-1]
		}
		if len(choices) == 0 {
			return total
		}
		choices[len(choices)-1] = true
	}
}

// runInOrder runs a pair once. After the given choices it prefers the command. It returns all choices that it made.
func runInOrder(t *testing.T, command orderedCommand, change orderedChange, on nodeName, choices []bool) (made []bool, kept bool) {
	w := newWorld(t, change.onDisk)
	defer w.close()
	if command.prepare != nil {
		command.prepare(w)
	}
	first := w.start(fmt.Sprint(command.name, " on ", on), func() { command.run(w, on) })
	defer first.stop()
	second := w.start(change.name, func() { change.run(w) })
	defer second.stop()
	for i := 0; !first.ended || !second.ended; {
		next := first
		if !first.ended && !second.ended {
			if i == len(choices) {
				choices = append(choices, false)
			}
			if i++; choices[i-1] {
				next = second
			}
		} else if first.ended {
			next = second
		}
		next.step()
		w.observe()
	}
	if command.complete != nil {
		w.trace = append(w.trace, "the command is repeated for the missing shards")
		command.complete(w)
	}
	return choices, w.judge()
}

// actor is a coroutine that runs one step at a time. A step ends with a call of world.pause.
type actor struct {
	w     *world
	name  string
	steps int
	ended bool
	yield func(struct{}) bool
	next  func() (struct{}, bool)
	stop  func()
}

func (w *world) start(name string, run func()) *actor {
	a := &actor{w: w, name: name}
	a.next, a.stop = iter.Pull(func(yield func(struct{}) bool) {
		a.yield = yield
		run()
	})
	return a
}

func (a *actor) step() {
	a.steps++
	a.w.trace = append(a.w.trace, fmt.Sprintf("%s: step %d", a.name, a.steps))
	a.w.running = a
	_, more := a.next()
	a.w.running, a.ended = nil, !more
}

// pause ends the step of the actor that is running.
func (w *world) pause() {
	if a := w.running; a != nil {
		a.yield(struct{}{})
	}
}

// inOneStep runs f without pauses.
func (w *world) inOneStep(f func()) {
	running := w.running
	w.running = nil
	f()
	w.running = running
}

// require fails the test with the order of the steps so far.
func (w *world) require(ok bool, format string, args ...any) {
	if !ok {
		w.t.Helper()
		w.t.Fatalf("%s, after\n  %s", fmt.Sprintf(format, args...), strings.Join(w.trace, "\n  "))
	}
}

func (w *world) must(err error) { w.require(err == nil, "%v", err) }
