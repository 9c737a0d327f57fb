package protocol

import (
	"fmt"
	"strings"
)

// TextIntentsFull is a part of the SERVER_ERROR for an lw whose shard has no room. An IntentRoom may follow it.
const TextIntentsFull = "too many write intents are open in this shard"

// IntentRoom says how many intents fit into a node.
type IntentRoom struct {
	Own    int // in each shard
	Shared int // beyond that, in all its shards together
	Most   int // in a shard that borrows
}

const intentRoomFormat = "(each shard has room for %d, and they share %d more, up to %d in one)"

func (r IntentRoom) String() string { return fmt.Sprintf(intentRoomFormat, r.Own, r.Shared, r.Most) }

// ParseIntentRoom finds the room in the text of an error.
func ParseIntentRoom(text string) (r IntentRoom, ok bool) {
	_, rest, _ := strings.Cut(text, TextIntentsFull+" ")
	_, err := fmt.Sscanf(rest, intentRoomFormat, &r.Own, &r.Shared, &r.Most)
	return r, err == nil
}

// Excess returns how many intents would not fit even if the node had no others. counts has their number in each of its shards.
func (r IntentRoom) Excess(counts []int) (excess int) {
	borrowed := 0
	for _, n := range counts {
		fitting := min(n, max(r.Own, r.Most))
		excess += n - fitting
		borrowed += max(0, fitting-r.Own)
	}
	return excess + max(0, borrowed-r.Shared)
}
