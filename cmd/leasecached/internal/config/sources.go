package config

import (
	"errors"
	"slices"
	"strings"
)

// values holds the settings of one source as unparsed texts, so that all sources are
// parsed by the same rules.
type values map[string]given

type given struct {
	texts []string
	where string // the source, which begins an error message
}

// Read reads all sources. Flags take precedence over the environment, and the
// environment over the file. It also returns the names of unknown variables. The error has
// the mistakes of all sources, or is ErrHelp. flagHint, unless it is empty, is added to the
// message about an unknown flag.
func Read(args, environ []string, flagHint string) (Config, []string, error) {
	flags, wrongFlags := readFlags(args, flagHint)
	if errors.Is(wrongFlags, ErrHelp) {
		return Config{}, nil, wrongFlags
	}
	variables, unknown := readEnviron(environ)
	sources := []values{flags, variables}
	var wrongFile error
	if file, ok := lookUp(sources, "config"); ok {
		var keys values
		keys, wrongFile = readFile(file.texts[len(file.texts)-1])
		sources = append(sources, keys)
	}
	c, wrongValues := resolve(sources)
	return c, unknown, errors.Join(wrongFlags, wrongFile, wrongValues)
}

// Defaults returns the settings of a start without flags, variables and file.
func Defaults() (Config, error) { return resolve(nil) }

// lookUp returns the value of the first source that has one.
func lookUp(sources []values, name string) (given, bool) {
	all := lookUpAll(sources, name)
	if len(all) == 0 {
		return given{}, false
	}
	return all[0], true
}

func lookUpAll(sources []values, name string) (all []given) {
	for _, s := range sources {
		if g, ok := s[name]; ok {
			all = append(all, g)
		}
	}
	return all
}

// resolve gives each setting the value of the first source that has one, or its
// default.
func resolve(sources []values) (Config, error) {
	c := Config{sources: sources}
	var wrong mistakes
	for s := range allSettings {
		g, ok := lookUp(sources, s.name)
		if !ok && s.def != "" {
			g.texts = []string{s.def}
		}
		for _, text := range g.texts {
			// Editors leave spaces around a value, and files with secrets end with a newline.
			text = strings.TrimSpace(text)
			if err := s.set(&c, text); err != nil {
				hint := ""
				if inQuotes(text) {
					hint = "; write it without the quotes, which only a shell removes"
				}
				wrong.add("%s: %w%s", g.where, err, hint)
			}
		}
	}
	return c, wrong.err()
}

// readEnviron reads the settings from the environment. It also returns the names of unknown
// variables with our prefix, each with the name that was probably meant. These are not an error,
// because Kubernetes defines such variables for a service named leasecached.
func readEnviron(environ []string) (found values, unknown []string) {
	known := make(map[string]*setting)
	for s := range allSettings {
		if name := s.variable(); name != "" {
			known[name] = s
		}
	}
	found = make(values)
	for _, line := range environ {
		name, text, _ := strings.Cut(line, "=")
		if !strings.HasPrefix(name, variablePrefix) {
			continue
		}
		s := known[name]
		switch {
		case s == nil:
			unknown = append(unknown, name+didYouMean(name[len(variablePrefix):], (*setting).variable))
		case text == "": // by convention the same as unset
		case s.kind == repeated:
			found[s.name] = given{strings.Fields(text), name}
		default:
			found[s.name] = given{[]string{text}, name}
		}
	}
	slices.Sort(unknown)
	return found, unknown
}
