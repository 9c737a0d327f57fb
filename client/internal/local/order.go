package local

// order is a list of copies that are linked through their own fields. The front is evicted first.
type order struct {
	front, back *Copy
	len         int
}

func (o *order) pushBack(c *Copy) {
	c.prev = o.back
	if o.back == nil {
		o.front = c
	} else {
		o.back.next = c
	}
	o.back = c
	o.len++
}

func (o *order) remove(c *Copy) {
	if c.prev == nil {
		o.front = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		o.back = c.prev
	} else {
		c.next.prev = c.prev
	}
	c.prev, c.next = nil, nil
	o.len--
}
