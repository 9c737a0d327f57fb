//go:build !go1.27

package connector

import "database/sql/driver"

// Before Go 1.27, package sql converts all values itself. scan.go describes these functions.

func scansColumns(driver.Rows) bool { return false }

func (*conn) scanning(r fullRows) (driver.Rows, bool) { return r, true }

func streaming(r *watchedRows) driver.Rows { return r }
