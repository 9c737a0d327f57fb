package holders

// Seven eighths of Config.Bytes are for the keys, and an eighth is for the notices.

// recalledForRoom is how many keys a full table recalls at once, so that not every new copy wakes a holder.
const recalledForRoom = 8

func (t *Table) full() bool { return t.keyBytes >= t.config.Bytes/8*7 }

// makeRoom sweeps a shard of a full table. If that is not enough, it recalls random keys, except the one that needs the room.
func (t *Table) makeRoom(k *Keys, spared uint64) {
	t.sweep(k)
	if !t.full() {
		return
	}
	var hashes []uint64
	for hash := range k.entries.hashes() {
		if hash != spared {
			hashes = append(hashes, hash)
		}
		if len(hashes) == recalledForRoom {
			break
		}
	}
	t.counts.Displaced += uint64(len(hashes))
	t.recall(k, hashes...)
}

// maxNotices limits the notices that one holder has not acknowledged.
func (t *Table) maxNotices() int {
	const fewest, most = 64, 8192
	share := int(t.config.Bytes) / 8 / hashBytes / len(t.seats)
	return min(max(share, fewest), most)
}

// bytes includes room for the notices of the keys.
func (t *Table) bytes() int64 { return t.keyBytes / 7 * 8 }

// addBytes raises the reserve in steps of a thirty-second of Config.Bytes. Only a sweep lowers it.
func (t *Table) addBytes(n int64) {
	t.keyBytes += n
	if t.bytes() >= t.reserved+t.config.Bytes/32 {
		t.reserve()
	}
}

func (t *Table) reserve() {
	t.reserved = t.bytes()
	if t.config.Resized != nil {
		t.config.Resized()
	}
}

// Reserved returns about how much memory the table needs.
func (t *Table) Reserved() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reserved
}
