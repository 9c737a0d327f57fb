// Package diagnose has the commands that find what is wrong: doctor, top, status, hotkeys, leases, intents, doubts and verify.
package diagnose
