// Package keys has the commands that list, show, trace and invalidate keys.
package keys
