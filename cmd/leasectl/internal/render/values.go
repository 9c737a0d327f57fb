package render

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Disk describes a disk tier in one line.
func Disk(d *api.Disk) string {
	const hint = "; `leasectl disk resize SIZE` switches it on"
	switch {
	case d.On:
		return fmt.Sprintf("%s of %s, %d values, %d hits", Size(d.UsedBytes), Size(d.LimitBytes), d.Rows, d.Hits)
	case d.Fault != "":
		return "OFF after a fault: " + OneLine(errors.New(d.Fault)) + hint
	}
	return "off" + hint
}

// Purpose says what the holder of the lease is about to do.
func Purpose(l api.Lease) string {
	switch {
	case l.Doubt:
		return "fence and fill"
	case l.Refresh:
		return "refresh"
	default:
		return "fill"
	}
}

// Tokens lists tokens, separated by spaces.
func Tokens(list []api.Token) string {
	words := make([]string, len(list))
	for i, t := range list {
		words[i] = fmt.Sprint(uint64(t))
	}
	return strings.Join(words, " ")
}

// Token returns a dash for no token.
func Token(t api.Token) string {
	if t == 0 {
		return "-"
	}
	return fmt.Sprint(uint64(t))
}

// Clients lists holders or writers, with a dash for each that is not known.
func Clients(names ...string) string {
	words := make([]string, len(names))
	for i, name := range names {
		words[i] = cmp.Or(Quote(name), "-")
	}
	return cmp.Or(strings.Join(words, ", "), "-")
}
