package config

import (
	"errors"
	"strings"

	"github.com/leasecache/leasecache/internal/redact"
)

// ErrHelp is the error of Read for --help.
var ErrHelp = errors.New("help requested")

// readFlags reads --name value, --name=value, and --name for a boolean. With --help the error is
// ErrHelp; otherwise it has all mistakes.
func readFlags(args []string, hint string) (values, error) {
	found := make(values)
	var wrong mistakes
	lists := "--help lists all flags"
	if hint != "" {
		lists += "; " + hint
	}
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		if arg == "--help" || arg == "-h" {
			return nil, ErrHelp
		}
		flag, text, inline := strings.Cut(arg, "=")
		name := strings.TrimLeft(flag, "-–—") // a word processor turns two hyphens into a dash
		s := settingByName(name)
		switch {
		case name == flag:
			wrong.add("unexpected argument %.80q: every setting is a flag (%s)", redact.Argument(arg), lists)
			continue
		case s == nil || flag != "--"+name:
			wrong.add("unknown flag: %.80s%s (%s)", flag, didYouMean(name, (*setting).flag), lists)
			meant := suggest(name, (*setting).flag)
			if !inline && (meant == nil || meant.arg != "") && hasValue(args) {
				args = args[1:]
			}
			continue
		}
		switch {
		case inline:
		case s.arg == "":
			text = "true"
		case hasValue(args):
			text, args = args[0], args[1:]
		default:
			wrong.add("--%s needs a value: --%s %s", name, name, s.arg)
			continue
		}
		g := given{where: flag, texts: []string{text}}
		if s.kind == repeated {
			g.texts = append(found[name].texts, text)
		}
		found[name] = g
	}
	return found, wrong.err()
}

// hasValue reports whether args begin with a value, and not with the next flag.
func hasValue(args []string) bool {
	if len(args) == 0 {
		return false
	}
	flag, _, _ := strings.Cut(args[0], "=")
	name, isFlag := strings.CutPrefix(flag, "--")
	return !isFlag || settingByName(name) == nil
}
