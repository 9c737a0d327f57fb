package connector

import (
	"context"
	"strings"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// Batch is several statements that were sent together, and whose results are still open. None of them is cached.
type Batch struct {
	ctx       context.Context
	conn      *Conn
	statement *statement
	effects   sqldeps.Effects
	isOwed    bool // see BeforeResult
}

// SendBatch calls a function that sends statements, and returns their texts. Batch.End must follow.
func (c *Conn) SendBatch(ctx context.Context, send func() (texts []string)) *Batch {
	c.beforeUse(ctx)
	texts, all := send(), c.connector.statements
	if len(texts) > 0 && c.state == sqldeps.Idle {
		if first := all.get(texts[0]); first.Single && first.Controls && first.Leaves == sqldeps.InTransaction {
			c.state, texts = sqldeps.InTransaction, texts[1:] // this BEGIN commits nothing, so it needs no barrier
		}
	}
	s := all.get(joinDistinct(texts))
	c.expectBarrier(ctx, s)
	return &Batch{ctx: ctx, conn: c, statement: s, effects: c.effectsOf(ctx, s)}
}

// joinDistinct returns one text with the effects of all. Batches often repeat a statement.
func joinDistinct(texts []string) string {
	var distinct []string
	isKnown := make(map[string]bool)
	for _, text := range texts {
		if !isKnown[text] {
			distinct, isKnown[text] = append(distinct, text), true
		}
	}
	return strings.Join(distinct, "\n;")
}

// BeforeResult protects the reads of a client while a batch is open. Call it before the program gets a result. If the batch may have
// committed a write or got a lock, all reads of the client go to the database until End, because no barrier can be sent yet:
//
//	1: the server commits a batch. 2: the program reads its first result. 3: it reads the row through its pool, and hits.
func (b *Batch) BeforeResult() {
	c := b.conn
	mayCommit := c.state != sqldeps.InTransaction || b.statement.Controls
	if !b.isOwed && (b.effects&sqldeps.Locks != 0 || mayCommit && (b.effects|c.pending)&sqldeps.WritesRows != 0) {
		b.isOwed = true
		c.connector.hooks.Unconfirmed.OpenRows.Add(1)
	}
}

// End sends the barrier of a batch after its last result, and waits for it. The texts of a batch do not show in which order it has
// begun and ended transactions, so End uses the state that the server has reported.
func (b *Batch) End(err error, isInTransaction bool) {
	c := b.conn
	own := c.ran(b.ctx, b.statement, b.effects, true, err)
	if b.isOwed && own != nil && b.effects&sqldeps.Locks != 0 {
		c.connector.barriers.Owe(own) // the holder of the lock may be reading already
	}
	if b.isOwed {
		c.connector.hooks.Unconfirmed.OpenRows.Add(-1)
	}
	c.await(b.ctx, own)
	c.Observe(b.ctx, isInTransaction)
}
