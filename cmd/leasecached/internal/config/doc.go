// Package config reads and validates the settings of leasecached. They come from flags,
// environment variables and a TOML file, in this order of precedence.
//
// The table in settings.go defines every setting once. The flags, the variables, the keys
// of the file, the text of --help and docs/reference/leasecached.toml are all derived from
// it. After changing the table, regenerate the last two:
//
//	go test ./cmd/leasecached/internal/config -update
//
// Read checks each value by itself, and Config.Validate checks combinations of values. Both
// report all mistakes at once, so that the user can correct them in one pass.
package config
