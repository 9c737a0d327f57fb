package memory

// PlaceOf returns the place from which a walk shows all keys with this hash or a higher one, and maybe a few below it.
func (p *Partition) PlaceOf(hash uint64) Place { return Place{p.index.part(hash)} }

// HashAt returns the hash below which a walk has shown all keys when it reaches a place.
func (p *Partition) HashAt(at Place) uint64 { return at.part << (64 - p.index.bits) }
