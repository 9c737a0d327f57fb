package config

import (
	"fmt"
	"strings"
)

const helpHead = `leasecached runs one node of a Leasecache cluster. Without flags it is a complete
one-node cluster on loopback.

Usage: leasecached [flags]
       leasecached memcached [memcached's flags]   see docs/reference/compatibility.md

Each flag can also be set as an environment variable (LEASECACHED_DATA_DIR for --data-dir)
or as a key (data-dir) in the file that --config names. Flags take precedence over the
environment, and the environment over the file.
`

const (
	helpIndent = 29
	helpWidth  = 96
)

// Help generates the text of --help from the settings.
func Help() string {
	var b strings.Builder
	b.WriteString(helpHead)
	for _, g := range groups {
		fmt.Fprintf(&b, "\n%s\n", g.title)
		for i := range g.settings {
			s := &g.settings[i]
			left := strings.TrimSpace(fmt.Sprintf("--%s %s", s.name, s.arg))
			if len(left) >= helpIndent-2 {
				fmt.Fprintf(&b, "  %s\n", left)
				left = ""
			}
			for j, line := range wrap(append(strings.Fields(s.help), s.remark()...), helpWidth-helpIndent) {
				if j > 0 {
					left = ""
				}
				fmt.Fprintf(&b, "  %-*s%s\n", helpIndent-2, left, line)
			}
		}
	}
	return b.String()
}

// remark ends the help of a setting: nothing, or one "word" that wrap does not break.
func (s *setting) remark() []string {
	switch {
	case s.kind == repeated:
		return []string{"(repeatable)"}
	case s.arg == "" || s.def == "":
		return nil
	}
	return []string{"(default " + s.def + ")"}
}

func wrap(words []string, width int) []string {
	var lines []string
	line := ""
	for _, word := range words {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
