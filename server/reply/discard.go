package reply

// Discard returns a queue without a client. It keeps nothing.
func Discard(budget *Budget) *Queue {
	q := new(Queue)
	q.Init(nowhere{}, 0, budget)
	q.Drop()
	return q
}

type nowhere struct{}

func (nowhere) Write()   {}
func (nowhere) Settled() {}
