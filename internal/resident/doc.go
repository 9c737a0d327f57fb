// Package resident limits the resident memory of a process.
package resident
