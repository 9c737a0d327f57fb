// Package neterror normalises the texts of network errors, so that a caller can recognise a repeated
// error and log it only once.
package neterror

import "regexp"

// from is the local end of a connection in an error of package net, such as
// "read udp 10.0.0.1:51410->10.0.0.9:53: i/o timeout".
var from = regexp.MustCompile(`\S+:\d+->`)

// Text returns the text of an error without the local address, whose port is another one at each try.
func Text(err error) string { return from.ReplaceAllString(err.Error(), "") }
