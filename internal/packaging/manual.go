package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

const manualFiles = `.TP
/` + configurationPath + `
The settings of leasecached.service.
.TP
/usr/` + documents + `
The documentation, which the programs refer to as docs/NAME; begin with README.md. If you installed from an archive, it is below the directory where you unpacked that.
`

// addCommandManuals adds the man pages of a command of leasectl and of all commands below it.
func (r release) addCommandManuals(t tree, leasectl string, command []string, summary string) error {
	help, err := outputOf(leasectl, slices.Concat([]string{"help"}, command)...)
	if err != nil {
		return err
	}
	// Completing "help COMMAND" lists the subcommands. Completing the command itself could contact a server.
	below, err := outputOf(leasectl, slices.Concat([]string{"__complete", "help"}, command, []string{""})...)
	if err != nil {
		return err
	}
	name, related := "leasectl", []string{"leasecached"}
	if len(command) > 0 {
		name, related = name+"-"+strings.Join(command, "-"), append(related, name)
	}
	for line := range strings.Lines(below) {
		verb, summary, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if !ok || verb == "help" {
			continue
		}
		related = append(related, name+"-"+verb)
		if err := r.addCommandManuals(t, leasectl, append(slices.Clip(command), verb), summary); err != nil {
			return err
		}
	}
	r.addManual(t, name, summary, help, related)
	return nil
}

// addManual adds a man page with the text of --help.
func (r release) addManual(t tree, name, summary, help string, related []string) {
	var synopsis, description, flags strings.Builder
	for _, p := range paragraphs(help) {
		title, options := parseOptions(p)
		switch usage, isUsage := strings.CutPrefix(p, "Usage:"); {
		case isUsage:
			for line := range strings.Lines(strings.TrimSpace(usage)) {
				fmt.Fprintf(&synopsis, "%s\n.br\n", roff(strings.TrimSpace(line)))
			}
		case options != nil:
			fmt.Fprintf(&flags, ".SS %s\n", roff(title))
			for _, o := range options {
				fmt.Fprintf(&flags, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", roff(o.short+"--"+o.name), roff(o.value), roff(o.text))
			}
		case strings.Contains(p, "  ") || strings.Contains(p, "\t"): // a table or an example
			fmt.Fprintf(&description, ".PP\n.nf\n%s\n.fi\n", roff(p))
		default:
			fmt.Fprintf(&description, ".PP\n%s\n", roff(p))
		}
	}
	page := fmt.Appendf(nil, ".TH %s 1 %s Leasecache\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name), r.time.Format(time.DateOnly), name, roff(summary))
	page = fmt.Appendf(page, ".SH SYNOPSIS\n%s.SH DESCRIPTION\n%s", &synopsis, &description)
	if flags.Len() > 0 {
		page = fmt.Appendf(page, ".SH OPTIONS\n%s", &flags)
	}
	page = fmt.Appendf(page, ".SH FILES\n%s", manualFiles)
	page = fmt.Appendf(page, ".SH VERSION\n%s\n.SH SEE ALSO\n%s(1)\n", roff(r.version), roff(strings.Join(related, "(1), ")))
	t["share/man/man1/"+name+".1.gz"] = compress(page)
}

// roff escapes text, so that roff does not interpret it and a reader can copy it into a shell.
func roff(text string) string {
	var b strings.Builder
	for i, c := range text {
		switch {
		case c == '.' && (i == 0 || text[i-1] == '\n'):
			b.WriteString(`\&.`)
		case c > unicode.MaxASCII:
			fmt.Fprintf(&b, `\[u%04X]`, c)
		case escapes[c] != "":
			b.WriteString(escapes[c])
		default:
			b.WriteRune(c)
		}
	}
	return b.String()
}

var escapes = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '"': `\(dq`}
