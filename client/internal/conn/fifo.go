package conn

// fifo is a queue of calls in a ring buffer, which doubles when it is full.
type fifo struct {
	ring []*Call // length zero or a power of two
	tail int     // index of the head call
	n    int
}

func (f *fifo) len() int { return f.n }

// head returns the oldest call. REQUIRES: len() > 0.
func (f *fifo) head() *Call { return f.ring[f.tail] }

// at returns call i, counted from the head. REQUIRES: i < len().
func (f *fifo) at(i int) *Call { return f.ring[(f.tail+i)&(len(f.ring)-1)] }

func (f *fifo) push(k *Call) {
	if f.n == len(f.ring) {
		grown := make([]*Call, max(16, 2*len(f.ring)))
		for i := range f.n {
			grown[i] = f.at(i)
		}
		f.ring, f.tail = grown, 0
	}
	f.ring[(f.tail+f.n)&(len(f.ring)-1)] = k
	f.n++
}

// pop removes and returns the oldest call. REQUIRES: len() > 0.
func (f *fifo) pop() *Call {
	k := f.ring[f.tail]
	f.ring[f.tail] = nil
	f.tail = (f.tail + 1) & (len(f.ring) - 1)
	f.n--
	return k
}
