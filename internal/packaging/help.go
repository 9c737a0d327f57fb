package main

import (
	"regexp"
	"strings"
)

// option is a flag in the output of --help.
type option struct {
	short, name, value, text string // "-o, ", "output", "string", "text, or json"
}

// optionLine matches the line of a flag in --help. After a long flag, only one space or none precedes the description.
var optionLine = regexp.MustCompile(`^ {2,6}(-\w, )?--([a-z0-9-]+)(?: (\S+)(?:  +|$)| ([A-Z]+) ?| +|$)(.*)`)

// parseOptions reads a paragraph of --help that has a title and then flags. For other paragraphs it returns no options.
func parseOptions(paragraph string) (title string, options []option) {
	lines := strings.Split(strings.TrimSpace(paragraph), "\n")
	for _, line := range lines[1:] {
		switch m := optionLine.FindStringSubmatch(line); {
		case m != nil:
			options = append(options, option{m[1], m[2], m[3] + m[4], m[5]})
		case options == nil:
			return "", nil
		default:
			last := &options[len(options)-1]
			last.text = strings.TrimSpace(last.text + " " + strings.TrimSpace(line))
		}
	}
	return strings.TrimSuffix(lines[0], ":"), options
}

func paragraphs(help string) []string { return strings.Split(strings.TrimSpace(help), "\n\n") }
