package stats

// Removal is a kind of failed request that a node repeats as a removal. A node that has too many forgets them in this order.
type Removal uint8

// The kinds.
const (
	FailedStore      Removal = iota // most follow a failed read, so the owner has no outdated value
	FailedDelete                    // or another invalidation of a key
	FailedTagOrFlush                // each stands for many keys
	Removals
)

var removalNames = [Removals]string{"store", "delete", "tag_or_flush"}

func (r Removal) String() string { return removalNames[r] }
