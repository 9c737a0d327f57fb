// Package docs compares pages with the code: it runs the programs in docs/guide.md and docs/client/writes.md, and checks
// that the tests in internal/test/schedules.md exist.
package docs
