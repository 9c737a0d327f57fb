package disk

// Each calls f with the high half of the key's hash and the number of each row, in no order. pause is as for Prune.
func (x *Index) Each(pause func(), f func(high uint32, number uint64)) {
	seen := 0
	for high, low := range x.rows {
		if number, exists := x.tier.number(low); exists {
			f(high, number)
		}
		seen++
		if seen%entriesPerPause == 0 {
			pause()
		}
	}
}
