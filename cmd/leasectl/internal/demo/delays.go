package demo

import (
	"math/rand/v2"
	"time"
)

// Delays are the times that readers and writers spend besides the work itself, in all modes the same. In the demo, the database is in
// the same process or on the same machine, where everything takes microseconds and stale reads are rare. With these delays, which are
// common in services, it behaves like a database on another machine.
type Delays struct {
	RoundTrip   Delay // of a database statement; the real time, measured at the start, is subtracted
	Fill, Gap   Delay // between the database and the cache, of a reader and of a writer
	Pause       Delay // replaces Fill or Gap in one of PauseOneIn cases
	Think       Delay // between two reads
	WriterThink Delay // between two writes
	// Again is when a writer changes the same product once more, in one of AgainOneIn cases. A plain cache keeps stale values of rows that
	// are written twice in a row and then not for a while.
	Again                  Delay
	PauseOneIn, AgainOneIn int
}

// Delay is a random time, with its reason for the report.
type Delay struct {
	What   string `json:"what"`
	FromUS int64  `json:"from_us"`
	ToUS   int64  `json:"to_us"`
	Why    string `json:"why"`
}

func (d Delay) draw() time.Duration {
	return time.Duration(d.FromUS+rand.Int64N(d.ToUS-d.FromUS+1)) * time.Microsecond
}

// UsualDelays returns the delays of the demo.
func UsualDelays() Delays {
	return Delays{
		RoundTrip:   Delay{"database statement", 1000, 1000, "a round trip within a data centre; the real time of the statement is subtracted"},
		Fill:        Delay{"reader: row to fill", 100, 2000, "scan the row, build and encode what is cached: a page's part, an object with its prices"},
		Gap:         Delay{"writer: COMMIT to delete", 100, 500, "leave the transaction, run hooks, take a connection from the pool"},
		Pause:       Delay{"1 in 50 of these two", 2000, 20_000, "garbage collection, a descheduled process, a lost packet, one more query"},
		PauseOneIn:  50,
		Think:       Delay{"reader: between reads", 500, 1500, "the rest of the request"},
		WriterThink: Delay{"writer: between writes", 5000, 15_000, "the rest of the request"},
		Again:       Delay{"1 in 4: the same again", 500, 5000, "an order and its stock booking, a hook that saves the row once more"},
		AgainOneIn:  4,
	}
}

func (d Delays) list() []Delay {
	return []Delay{d.RoundTrip, d.Fill, d.Gap, d.Pause, d.Think, d.WriterThink, d.Again}
}

// between returns the time that a reader or writer spends between the database and the cache.
func (d Delays) between(usual Delay) time.Duration {
	if oneIn(d.PauseOneIn) {
		return d.Pause.draw()
	}
	return usual.draw()
}

// oneIn returns true in one of n cases, and never if n is 0.
func oneIn(n int) bool { return n > 0 && rand.IntN(n) == 0 }
