// Package db has the commands that work in the database: fence and follow.
package db
