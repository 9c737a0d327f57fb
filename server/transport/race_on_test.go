//go:build race

package transport

// underRace lets tests do less work, because the race detector makes them at least ten times slower.
const underRace = true
