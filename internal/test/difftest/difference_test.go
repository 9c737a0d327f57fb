package difftest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Difference is an expected difference between the replies of two servers.
type Difference struct {
	// Name is its heading in the docs.
	Name string
	// Example shows it: the replies to its last step differ. Ref and Ours are these replies, with … for
	// any text.
	Example   []Step
	Ref, Ours string
	// Why explains it in the docs, in whole sentences.
	Why string
	// Match reports whether a finding is this difference; without it, Shows does. Hide removes what is
	// expected to differ from both replies before they are compared.
	Match func(f *Finding) bool
	Hide  func(units []unit) []unit
	// Shows reports whether a step may show the difference by itself, so that it is sent less often. It
	// may be nil.
	Shows func(s *Step) bool
	// Harmless means that both servers hold the same values afterwards.
	Harmless bool
}

// Finding is a step with different replies.
type Finding struct {
	Step      *Step
	Ref, Ours Reply
	RefUnits  []unit
	OursUnits []unit
	At        int // the first unit that differs; -1 if only the end does
	How       string
	prior     []Step // the steps of the round before it
	recent    []Step // those of them since both servers held the same values for certain
}

// ref and ours return the line of the first unit that differs, "" after the end of a reply.
func (f *Finding) ref() string  { return lineAt(f.RefUnits, f.At) }
func (f *Finding) ours() string { return lineAt(f.OursUnits, f.At) }

func lineAt(units []unit, i int) string {
	if i < 0 || i >= len(units) {
		return ""
	}
	return units[i].line
}

// kind identifies a finding while its stream is shrunk: a shorter stream must show the same difference, and not
// another one.
func (f *Finding) kind() string {
	shape := func(line string, r *Reply) string {
		head, _, _ := strings.Cut(line, " ")
		if strings.HasSuffix(head, "ERROR") {
			head = line
		}
		return head + " " + r.end()
	}
	return shape(f.ref(), &f.Ref) + " | " + shape(f.ours(), &f.Ours)
}

// after reports whether a line before the finding had one of its keys, one of these commands, and all of these flags.
func (f *Finding) after(commands string, flags ...string) bool {
	return slices.ContainsFunc(f.recent, func(s Step) bool {
		return slices.ContainsFunc(singly(&s), func(line Step) bool {
			lacks := func(flag string) bool { return !line.has(flag) }
			return line.is(commands) && !slices.ContainsFunc(flags, lacks) && meet(line.keys(), f.Step.keys())
		})
	})
}

// afterMatch reports whether a line before the finding had one of its keys, or concerned all, and matched.
func (f *Finding) afterMatch(form *regexp.Regexp) bool {
	return slices.ContainsFunc(f.recent, func(s Step) bool {
		return slices.ContainsFunc(singly(&s), func(line Step) bool {
			return (line.is("flush_all") || meet(line.keys(), f.Step.keys())) && form.MatchString(line.text())
		})
	})
}

// versions reports whether the servers changed a version at different steps.
func (f *Finding) versions() bool { return strings.Contains(f.How, "version") }

// hide applies Hide of all differences.
func hide(expected []Difference, u []unit) []unit {
	for i := range expected {
		if expected[i].Hide != nil {
			u = expected[i].Hide(u)
		}
	}
	return u
}

// expect returns the expected difference that a finding is, or nil.
func expect(expected []Difference, f *Finding) *Difference {
	i := slices.IndexFunc(expected, func(d Difference) bool {
		return d.Match != nil && d.Match(f) || d.Match == nil && d.Shows != nil && d.Shows(f.Step)
	})
	if i < 0 {
		return nil
	}
	return &expected[i]
}

// listOf gives each difference a paragraph, with its explanation and its example.
func listOf(differences []Difference, ref, ours string) string {
	text := fmt.Sprintf("%s against %s. Each example has some requests, and the replies to the last one.\n\n", ours, ref)
	for _, d := range differences {
		sent := ""
		for _, s := range d.Example {
			if s.Lines[0].End == "\n" {
				s = lines(s.Lines[0].Words[0] + `\n`)
			}
			sent += s.text()
		}
		sent = strings.TrimSuffix(strings.ReplaceAll(sent, "\r\n", "\n"), "\n")
		text += fmt.Sprintf("%s: %s\n", d.Name, d.Why)
		text += fmt.Sprintf("  requests: %s\n  %s: %s\n  %s: %s\n\n", oneLine(sent), ref, oneLine(d.Ref), ours, oneLine(d.Ours))
	}
	return text
}

var (
	repetition = regexp.MustCompile(`\$\{(.)\*(\d+)\}`)
	readable   = strings.NewReplacer("${k0}", "k", "${b0}", "aw==", "${c0}", "‹c›", "${now-100000}", "‹now-100000›",
		"\t", `\t`, "\r", `\r`, "\x00", `\0`, "\n", " ⏎ ")
)

// oneLine formats lines with escapes, and with words for what varies.
func oneLine(text string) string {
	return cmp.Or(readable.Replace(repetition.ReplaceAllString(text, "$1$1…$1 ($2 bytes)")), "nothing")
}
