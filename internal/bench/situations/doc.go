// Package situations measures the Go client while the database is slow or the cache is away, with real processes of
// leasecached and PostgreSQL, and with the client's default options:
//
//	go test -run - -bench . -benchtime 1x ./internal/bench/situations
//
// Each benchmark plays its situation once and prints its figures. The tests of package client check the same behaviour
// without judging times.
package situations
