package disk

// Dir is the directory of a tier. It has sets of files, by name.
type Dir interface {
	// Open returns the set of a clean stop under a new name; an empty set for the zero Contents. All
	// other sets are removed in the background.
	Open(former Contents, name string) (Files, error)
	// Remove deletes a set.
	Remove(name string) error
}

// BlockBytes is about how much Files read and check for one short row. They may keep 8 bytes in memory for each such block.
const BlockBytes = 2 << 10

// Files keep rows by number. Any goroutine calls Prepare and Read, and one calls the other methods. Ranges include
// from, and exclude to.
type Files interface {
	// Write adds a file of rows with the numbers from first on, and syncs it. It returns its size in bytes.
	Write(first uint64, rows [][]byte) (bytes int64, err error)
	// Prepare makes the Read of a row short. It may take long, once for each file.
	Prepare(number uint64) error
	// Read returns a copy of a row, in room if it fits, or nil if there is none. A damaged row is an error.
	Read(number uint64, room []byte) ([]byte, error)
	// Scan calls f for the rows of one Write. f must not keep them.
	Scan(from, to uint64, f func(number uint64, row []byte)) error
	// Drop removes the rows of one Write.
	Drop(from, to uint64) error
	// Free returns how many more bytes fit on the disk, or false if that is not known.
	Free() (bytes int64, ok bool)
	// Close makes the set durable. All reads have ended.
	Close() error
}

// Contents describes the files of a tier after a clean stop. The zero Contents is an empty tier.
type Contents struct {
	Name  string
	Files []File // the oldest first
}

// File is the result of one Write.
type File struct {
	From, To uint64
	Bytes    int64
}
