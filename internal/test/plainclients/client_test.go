//go:build !race

package plainclients

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/test/wire"
)

// key is a key with what its client knows of it.
type key struct {
	name    string
	model   model
	verdict verdict // of its first violation
	large   bool    // see largeValue

	readValue   uint64 // of the last hit
	readVersion string
	history     []exchange // the last few
}

// exchange is a request with its reply.
type exchange struct {
	key *key
	request
	node           int
	reply          string
	sent, answered time.Time
}

func (e exchange) String() string {
	const clock = "15:04:05.000"
	return fmt.Sprintf("%s to %s  n%d  %+v: %s", e.sent.Format(clock), e.answered.Format(clock), e.node+1, e.request, e.reply)
}

// client is the only user of its keys.
type client struct {
	rng   *rand.Rand
	conns [nodes]wire.Pipeline
	keys  []*key

	lastValue            uint64
	failedAt             [nodes]time.Time
	acknowledged, failed int
}

func newClient(number, keys int, in *cluster) *client {
	c := &client{rng: rand.New(rand.NewPCG(*seed, uint64(number)))}
	for node := range c.conns {
		c.conns[node] = wire.Pipeline{Addr: in.Listen(node), Timeout: time.Minute}
	}
	for i := range keys {
		c.keys = append(c.keys, &key{name: fmt.Sprintf("client%d:%d", number, i), model: newModel()})
		c.keys[i].model.durable = in.durable
	}
	return c
}

var verbs = []string{"set", "add", "add", "cas", "cas", "incr", "incr", "incr", "read", "read", "read", "delete"}

// useSessions sends one request or a short pipeline. A few keys are busy, and the others rest for a while.
func (c *client) useSessions() {
	const busyKeys = 4
	pipeline := make([]exchange, []int{1, 1, 4, 24}[c.rng.IntN(4)])
	for i := range pipeline {
		among := []int{busyKeys, len(c.keys)}[c.rng.IntN(2)]
		pipeline[i] = c.prepare(verbs[c.rng.IntN(len(verbs))], c.keys[c.rng.IntN(among)])
	}
	c.send(c.healthyNode(), pipeline)
	time.Sleep(10 * time.Millisecond)
}

// healthyNode avoids a node for some seconds after an error. So newer values follow the failed requests.
func (c *client) healthyNode() int {
	order := c.rng.Perm(nodes)
	for _, node := range order {
		if time.Since(c.failedAt[node]) > cutLength {
			return node
		}
	}
	return order[0]
}

// sendToAllKeys sends one long pipeline, as a proxy or a job does.
func (c *client) sendToAllKeys(node int, verb string) {
	var pipeline []exchange
	for _, k := range c.keys {
		pipeline = append(pipeline, c.prepare(verb, k))
	}
	c.send(node, pipeline)
}

// valueStep is so large that no counter reaches the next value.
const valueStep = 1_000_000

func (c *client) prepare(verb string, k *key) exchange {
	if verb == "cas" && k.readVersion == "" || verb == "incr" && k.large {
		verb = "read"
	}
	c.lastValue += valueStep
	return exchange{key: k, request: request{verb, c.lastValue, k.readValue}}
}

func (e *exchange) appendRequest(b []byte) []byte {
	value, flags := strconv.FormatUint(e.value, 10), "0"
	if e.key.large {
		value, flags = largeValue(e.value)
	}
	switch e.verb {
	case "read": // with a touch, because a mere read reports an unreachable owner as a miss, unless the key is durable
		if e.key.model.durable && !e.key.large {
			return fmt.Appendf(b, "mg %s v c\r\n", e.key.name)
		}
		return fmt.Appendf(b, "mg %s v c f T0\r\n", e.key.name)
	case "delete":
		return fmt.Appendf(b, "delete %s\r\n", e.key.name)
	case "incr":
		return fmt.Appendf(b, "incr %s 1\r\n", e.key.name)
	case "cas":
		return fmt.Appendf(b, "cas %s %s 0 %d %s\r\n%s\r\n", e.key.name, flags, len(value), e.key.readVersion, value)
	}
	return fmt.Appendf(b, "%s %s %s 0 %d\r\n%s\r\n", e.verb, e.key.name, flags, len(value), value)
}

// largeValue repeats a number, in one of several sizes, and has flags that belong to it. A touch sends only the flags to a
// backup, and changing sizes make the nodes compact their values.
func largeValue(number uint64) (value, flags string) {
	serial := number / valueStep
	return strings.Repeat(fmt.Sprint(number, " "), int(200+serial%8*200)), fmt.Sprint(serial)
}

// numberIn returns the number of a large value, or what is wrong with it.
func numberIn(value, flags string) string {
	first, _, _ := strings.Cut(value, " ")
	number, _ := strconv.ParseUint(first, 10, 64) // the comparison rejects any other text
	if wantValue, wantFlags := largeValue(number); value != wantValue || flags != wantFlags {
		return fmt.Sprintf("%d damaged bytes of %.20s with the flags %s", len(value), first, flags)
	}
	return first
}

func (c *client) send(node int, pipeline []exchange) {
	conn := &c.conns[node]
	// Requests for a stopped node would all have an unknown outcome, which excuses much.
	if !isOpen(conn) {
		return
	}
	var requests []byte
	for _, e := range pipeline {
		requests = e.appendRequest(requests)
	}
	sent := time.Now()
	_ = conn.Send(requests) // after an error, each Receive fails
	for _, e := range pipeline {
		e.reply = e.key.receive(conn)
		e.node = node
		e.sent = sent
		e.answered = time.Now()
		c.judge(e)
	}
}

func isOpen(conn *wire.Pipeline) bool {
	_ = conn.Send([]byte("mn\r\n")) // after an error, Receive fails
	_, err := conn.Receive()
	return err == nil
}

// receive returns the next reply in the words of the model.
func (k *key) receive(conn *wire.Pipeline) string {
	reply, err := conn.Receive()
	switch {
	case err != nil:
		return "SERVER_ERROR unknown: " + err.Error()
	case reply.Code() == "EN":
		return "NOT_FOUND"
	case reply.Code() == "VA":
		number := string(reply.Data)
		if flags, _ := reply.Flag("f"); k.large {
			number = numberIn(number, flags)
		}
		k.readValue, _ = strconv.ParseUint(number, 10, 64) // the model rejects any other text
		k.readVersion, _ = reply.Flag("c")
		return number
	}
	return reply.String()
}

func (c *client) judge(e exchange) {
	const shown = 6
	k := e.key
	if k.verdict != right {
		return
	}
	k.history = append(k.history[max(0, len(k.history)-shown):], e)
	if strings.HasPrefix(e.reply, "SERVER_ERROR") {
		c.failed++
		c.failedAt[e.node] = e.answered
		k.model.failed(e.request, strings.Contains(e.reply, "unknown"))
		return
	}
	c.acknowledged++
	k.verdict = k.model.acknowledged(e.request, e.reply, e.sent, e.answered)
}
