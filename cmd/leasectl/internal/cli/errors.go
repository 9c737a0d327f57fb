package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/redact"
	"github.com/leasecache/leasecache/server/admin/api"
)

// ErrSilent is a failure that the output has already reported.
var ErrSilent = errors.New("exit code 1")

// ErrUsage marks an error in the command line that a command found.
var ErrUsage = errors.New("bad usage")

// ExitCode is a finding that the output has already reported, and that scripts must distinguish from a failure.
type ExitCode int

func (c ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// failure marks errors of a command's work. All others, such as cobra's own, are errors in the command line.
type failure struct{ err error }

func (f *failure) Error() string { return f.err.Error() }

func (f *failure) Unwrap() error { return f.err }

// MarkFailure marks the errors of a command as failures, unless they are errors in the command line.
func MarkFailure(f func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		err := f(c, args)
		if err == nil || errors.Is(err, ErrUsage) {
			return err
		}
		return &failure{err}
	}
}

// Report prints the error of a command, and returns the exit code.
func Report(stderr io.Writer, err error) int {
	if err == nil {
		return 0
	}
	if code := ExitCode(0); errors.As(err, &code) {
		return int(code)
	}
	if !errors.Is(err, ErrSilent) {
		fmt.Fprintf(stderr, "leasectl: %s\n", withoutPasswords(err))
	}
	if failed := (*failure)(nil); errors.As(err, &failed) {
		return 1
	}
	return 2
}

// withoutPasswords hides the passwords in an error, also that of an address which stands in place of a command, a flag or a file.
func withoutPasswords(err error) string {
	text := render.OneLine(err)
	if missing := (*fs.PathError)(nil); errors.As(err, &missing) && errors.Is(missing, fs.ErrNotExist) {
		text = strings.ReplaceAll(text, missing.Path, redact.Argument(missing.Path))
	}
	for _, form := range misplacedArguments {
		m := form.FindStringSubmatch(text)
		if m == nil {
			continue
		}
		before, argument, after := m[1], m[2], m[3]
		if shown := redact.Argument(argument); shown != argument {
			return before + shown + after // without the cause, which may repeat parts of the argument
		}
	}
	return redact.Text(text)
}

// misplacedArguments match cobra's errors. Their groups are the words before an argument, that argument, and the command or
// flag that it was given to.
var misplacedArguments = []*regexp.Regexp{
	regexp.MustCompile(`^(unknown command "|invalid argument ")((?:\\.|[^"\\])*)(" for "[^"]*"(?: flag)?|)`),
	regexp.MustCompile(`^(unknown shorthand flag: '.' in -\w*=?|unknown flag: --[\w-]* )(.*)()`),
}

// MissingError names the nodes that are missing from a reply. It returns nil if there are none.
func MissingError(missing []api.NodeError) (err error) {
	for _, m := range missing {
		err = errors.Join(err, fmt.Errorf("%s is not included: %s", m.Node, m.Error))
	}
	return err
}
