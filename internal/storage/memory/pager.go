package memory

import (
	"os"
	"unsafe"
)

// pager gets memory from the system, and returns it. The system deals in whole pages, which have 16 or 64 KiB on many Arm
// machines. A part of the layout may then share its first and its last page with its neighbours.
type pager struct {
	pageSize int
	reserve  func(bytes int) ([]byte, error)
	release  func(mapping []byte) error
	// These two functions get whole pages.
	commitPages, returnPages func([]byte) error
}

func systemPager() *pager {
	return &pager{pageSize: os.Getpagesize(), reserve: mapMemory, release: unmapMemory, commitPages: commitPages, returnPages: returnPages}
}

// commit makes all pages accessible that a part touches. Pages take no memory until they are written.
func (p *pager) commit(part []byte) error {
	if len(part) == 0 {
		return nil
	}
	before := p.offsetInPage(part)
	first := (*byte)(unsafe.Add(unsafe.Pointer(&part[0]), -before))
	return p.commitPages(unsafe.Slice(first, roundUp(before+len(part), p.pageSize)))
}

// giveBack returns the pages that lie wholly inside a part. They stay accessible, and their content is undefined.
func (p *pager) giveBack(part []byte) error {
	before := p.offsetInPage(part)
	from := roundUp(before, p.pageSize) - before
	to := (before+len(part))/p.pageSize*p.pageSize - before
	if from >= to {
		return nil
	}
	return p.returnPages(part[from:to])
}

// shrink returns the pages of a table that had before bytes of its space, and now has after. Nothing lies behind a table
// in its space, so its last page goes too.
func (p *pager) shrink(space []byte, before, after int) error {
	return p.giveBack(space[after:min(len(space), before+p.pageSize-1)])
}

func (p *pager) offsetInPage(part []byte) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(part))) % uintptr(p.pageSize))
}
