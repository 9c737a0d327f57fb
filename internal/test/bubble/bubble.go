// Package bubble runs tests in the simulated time of testing/synctest.
package bubble

import (
	"testing"
	"testing/synctest"
)

// Test is synctest.Test, and also works with the race detector.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer protect()()
	synctest.Test(t, f)
}
