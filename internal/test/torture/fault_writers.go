package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/process"
)

// A process with this variable, a writerOrder in JSON, is a writer that will be killed. At each step of its update it
// prints the step, and waits for a line on its standard input. If the update fails, it prints the error and ends.
const writerVariable = "LEASECACHE_TORTURE_WRITER"

type writerOrder struct {
	Nodes    []string
	Database string
	Keys     []string
	Tags     []string
	IDs      []int64
}

// The steps of an update.
const (
	afterIntent  = "with an open intent"
	beforeCommit = "before COMMIT"
	afterCommit  = "after COMMIT"
)

// writerKills has a fault for each step, and one for a writer that the fence must stop.
func writerKills() (faults []fault) {
	for _, step := range []string{afterIntent, beforeCommit, afterCommit} {
		faults = append(faults, fault{"writer killed " + step, func(r *run, rng *rand.Rand) bool { return r.killWriter(rng, "", step) }})
	}
	return append(faults, fault{"writer stalls beyond its intent", func(r *run, rng *rand.Rand) bool {
		return r.killWriter(rng, pick(rng, afterIntent, beforeCommit), afterCommit)
	}})
}

// killWriter starts a writer, lets it stall at one step, and kills it at another. It reports whether the writer has
// reached the first of these.
func (r *run) killWriter(rng *rand.Rand, stallAt, killAt string) (happened bool) {
	t := pick(rng, oneRow, oneRow, oneTag)(rng, r.intent)
	order := writerOrder{Nodes: r.listen[:], Database: r.postgres.DSN("postgres"), IDs: idsOf(t.rows)}
	name := t.rows[0].key
	if t.byTag {
		name = t.rows[0].tag
		order.Tags = []string{name}
	} else {
		order.Keys = []string{name}
	}
	text, err := json.Marshal(order)
	r.must(err)
	self, err := os.Executable()
	r.must(err)
	r.readSome(rng, t.rows)

	ctx, kill := context.WithTimeout(r.ctx, time.Minute)
	defer kill()
	cmd := exec.CommandContext(ctx, self)
	var stderr strings.Builder
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(os.Environ(), writerVariable+"="+string(text)), &stderr, process.Detached()
	goOn, err := cmd.StdinPipe()
	r.must(err)
	out, err := cmd.StdoutPipe()
	r.must(err)
	r.must(cmd.Start())
	for steps := bufio.NewScanner(out); steps.Scan(); {
		step := steps.Text()
		if step == afterCommit {
			_, _ = r.load(r.ctx, r.db, t.rows...) // raises the floors; after an error the auditor does
		}
		if step == killAt {
			r.timeline.fault("a writer of %s is killed %s", name, step)
			happened = true
			break
		}
		if step == stallAt {
			r.timeline.fault("a writer of %s stalls %s", name, step)
			happened = true
			r.follow(rng, t.rows)
		}
		_, _ = fmt.Fprintln(goOn) // if the writer has ended, so does its output
	}
	kill()
	_ = cmd.Wait() // it reports the kill
	if stderr.Len() > 0 {
		r.failf("a writer crashed:\n%s", &stderr)
	}
	if happened {
		r.follow(rng, t.rows)
	}
	return happened
}

// doomedWriter is the main function of a writer's process.
func doomedWriter(text string) error {
	var order writerOrder
	if err := json.Unmarshal([]byte(text), &order); err != nil {
		return err
	}
	db, fence, err := openDatabase(order.Database)
	if err != nil {
		return err
	}
	if err := db.Ping(); err != nil { // on a busy machine, connecting may take longer than an intent lasts
		return err
	}
	c, err := client.New(clientOptions(order.Nodes, fence))
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(os.Stdin)
	at := func(step string) {
		fmt.Println(step)
		lines.Scan()
	}
	return c.UpdateTags(context.Background(), order.Tags, order.Keys, func(ctx context.Context, in client.Intents) error {
		at(afterIntent)
		// The transaction ignores the end of the intent, so that only the fence can stop it.
		err := fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			_, err := increment(ctx, tx, order.IDs)
			if err == nil {
				at(beforeCommit)
			}
			return err
		})(context.WithoutCancel(ctx), in)
		if err == nil {
			at(afterCommit)
		}
		return err
	}, client.WithAttempts(1))
}
