package diagnosis

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

func mebibytes(bytes int64) string { return fmt.Sprintf("%.0fMiB", float64(bytes)/(1<<20)) }

func millis(ms int64) string { return span(time.Duration(ms) * time.Millisecond) }

func micros(us int64) string { return span(time.Duration(us) * time.Microsecond) }

func span(d time.Duration) string {
	switch d = d.Abs(); {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	case d < 2*time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f minutes", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f hours", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

func list(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

// quote makes one word for a shell. People paste commands, and any client can choose a key.
func quote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/"
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// onKey returns a command for a key.
func onKey(verb string, key api.Name) string {
	switch {
	case key.Key64 != "":
		verb += " --base64"
	case strings.HasPrefix(key.Key, "-"):
		verb += " --"
	}
	return "leasectl " + verb + " " + quote(key.Key+key.Key64)
}

// onNode returns a command for the admin port of a member.
func onNode(m *api.Member, verb string) string {
	if m.Admin == "" {
		return "leasectl --server HOST:ADMINPORT " + verb + " # of " + m.ID
	}
	command := "leasectl --server " + quote(m.Admin) + " " + verb
	if loopback(m.Admin) && m.Peers != "" && !loopback(m.Peers) { // elsewhere, this address is another node
		command += " # on the machine of " + m.ID
	}
	return command
}

func loopback(addr string) bool {
	parsed, _ := netip.ParseAddrPort(addr) // a name gives the zero value
	return parsed.Addr().IsLoopback()
}
