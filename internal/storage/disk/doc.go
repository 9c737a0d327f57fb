// Package disk is the tier below the memory store: a log of numbered rows in files, and indexes in memory
// that map a key to its row. A row is valid only while an index points to it, so an invalidation writes nothing,
// and files without their indexes are worthless. DESIGN.md has the reasons.
//
// The package does not look into rows. Package pebbledir implements the files, so that programs which start a
// server in their tests need not build Pebble.
package disk
