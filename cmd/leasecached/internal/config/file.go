package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/leasecache/leasecache/internal/redact"
	"github.com/leasecache/leasecache/internal/textfile"
	"github.com/leasecache/leasecache/internal/tomldepth"
)

func readFile(path string) (values, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		if reason, ok := errors.AsType[*fs.PathError](err); ok {
			err = reason.Err
		}
		return nil, UsageError{fmt.Errorf("configuration file %s: %w", redact.Argument(path), err)}
	}
	return parseFile(path, textfile.Decode(data))
}

// configFile is a configuration file that is being parsed. Each invalid line is recorded and
// removed, and parsing is repeated, so that all mistakes are found.
type configFile struct {
	path  string
	lines []string
	wrong []lineError
}

type lineError struct {
	line int // from 0
	err  error
}

// parseFile returns the settings of the file, and an error with all mistakes.
func parseFile(path, text string) (values, error) {
	text = strings.ReplaceAll(text, "\u00A0", " ") // non-breaking spaces, copied from web pages
	f := configFile{path: path, lines: strings.Split(strings.ToValidUTF8(text, badBytes), "\n")}
	f.removeSections()
	found := make(values)
	keys := f.decode()
	lineOf := f.linesOfKeys()
	var unknown []string
	for name, value := range keys {
		at := lineOf[name]
		s := settingByName(name)
		if s == nil || !s.inFile() {
			unknown = append(unknown, name)
			continue
		}
		texts, err := tomlTexts(s, value)
		if err == nil && strings.Contains(strings.Join(texts, ""), badBytes) {
			err = errors.New("is not valid UTF-8: save the file as UTF-8")
		}
		if err != nil {
			f.reject(at, "%s %w", name, err)
			continue
		}
		found[name] = given{texts, fmt.Sprintf("%s in %s, line %d", name, path, at+1)}
	}
	f.rejectUnknown(unknown, lineOf)
	return found, f.err()
}

func (f *configFile) rejectUnknown(names []string, lineOf map[string]int) {
	slices.SortFunc(names, func(a, b string) int { return lineOf[a] - lineOf[b] })
	for i, name := range names {
		if i == maxReported {
			f.reject(lineOf[name], "%d keys are unknown in all; is this a file of leasecached?", len(names))
			return
		}
		f.reject(lineOf[name], "unknown key %.80q%s", name, didYouMean(name, (*setting).key))
	}
}

// badBytes replaces bytes that are not UTF-8. In a comment they do no harm.
const badBytes = "\uFFFD"

func (f *configFile) reject(line int, format string, args ...any) {
	f.wrong = append(f.wrong, lineError{line, fmt.Errorf(format, args...)})
}

func (f *configFile) err() error {
	slices.SortStableFunc(f.wrong, func(a, b lineError) int { return a.line - b.line })
	var all mistakes
	for _, w := range f.wrong {
		all.add("configuration file %s, line %d: %w", f.path, w.line+1, w.err)
	}
	return all.err()
}

var section = regexp.MustCompile(`^\s*\[\[?\s*([\w.-]+)\s*\]\]?\s*(#.*)?$`)

// removeSections rejects headers such as [cache], so that the keys below them are checked, too.
func (f *configFile) removeSections() {
	for i, line := range f.lines {
		if m := section.FindStringSubmatch(line); m != nil {
			f.reject(i, "the file has no sections; remove [%s]", m[1])
			f.lines[i] = ""
		}
	}
}

// maxReported limits the messages about syntax errors, and those about unknown keys, in a file that was meant for something else.
const maxReported = 20

// decode returns the keys of the file. A line that is not TOML is rejected and replaced.
func (f *configFile) decode() map[string]any {
	for range maxReported {
		keys := make(map[string]any)
		_, err := tomldepth.Decode(strings.Join(f.lines, "\n"), &keys)
		if err == nil {
			return keys
		}
		var at toml.ParseError
		if !errors.As(err, &at) {
			f.reject(0, "%w", err)
			return nil
		}
		line := min(max(at.Position.Line, 1), len(f.lines)) - 1
		if f.lines[line] == "" && line > 0 {
			line-- // the error is at the end of the line before
		}
		meant := asTOML(f.lines[line])
		if meant != "" && meant != strings.TrimSpace(f.lines[line]) && at.Message != tomldepth.TooDeep {
			f.reject(line, "write %s", meant)
			f.lines[line] = strings.Replace(meant, hiddenValue, `""`, 1) // its value is checked, too, unless it is a secret
		} else {
			if line == 0 || textfile.IsGarbled(f.lines[line]) { // a file in another encoding fails in its first line
				at.Message += "; " + textfile.Hint
			}
			f.reject(line, "%s", at.Message)
			f.lines[line] = ""
		}
	}
	f.reject(len(f.lines)-1, "there are more mistakes; is this a TOML file?")
	return nil
}

var keyOfLine = regexp.MustCompile(`^\s*(?:"([^"]*)"|'([^']*)'|([\w-]+))\s*[=.]`)

// linesOfKeys returns the first line that sets each key.
func (f *configFile) linesOfKeys() map[string]int {
	lineOf := make(map[string]int)
	for i, line := range slices.Backward(f.lines) {
		if m := keyOfLine.FindStringSubmatch(line); m != nil {
			lineOf[m[1]+m[2]+m[3]] = i
		}
	}
	return lineOf
}

// almostTOML matches a key with a value that is not written as in TOML.
var almostTOML = regexp.MustCompile(`^\s*["'“]?([\w-]+)["'”]?\s*[=:]+\s*(.*?)[\s;,]*(#.*)?$`)

// asTOML returns a line as it was probably meant, or "".
func asTOML(line string) string {
	m := almostTOML.FindStringSubmatch(line)
	if m == nil {
		return ""
	}
	s := suggest(m[1], (*setting).key)
	value := strings.Trim(m[2], "\"'`“”„‘’«»")
	if s == nil || value == "" || strings.ContainsAny(value, `"'\`) {
		return ""
	}
	if s.kind == repeated {
		value = strings.Trim(value, "[]")
	}
	return s.name + " = " + s.toml([]string{value})
}

// tomlTexts returns the value of a key as the texts of a flag.
func tomlTexts(s *setting, value any) ([]string, error) {
	list, isList := value.([]any)
	if isList != (s.kind == repeated) {
		if isList {
			return nil, errors.New("takes one value, not an array")
		}
		return nil, fmt.Errorf("takes an array of strings: write %s = %s", s.name, s.toml([]string{fmt.Sprint(value)}))
	}
	if !isList {
		list = []any{value}
	}
	texts := []string{}
	for _, v := range list {
		switch v := v.(type) {
		case string:
			texts = append(texts, v)
		case int64:
			texts = append(texts, strconv.FormatInt(v, 10))
		case bool:
			texts = append(texts, strconv.FormatBool(v))
		default:
			return nil, errors.New("takes a string, a whole number or a boolean")
		}
	}
	return texts, nil
}
