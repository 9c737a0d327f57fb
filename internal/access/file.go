package access

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/leasecache/leasecache/internal/textfile"
)

// fileLine is a user of memcached's authentication file.
type fileLine struct{ name, password string }

const (
	maxUsers    = 8
	maxUserLine = 254 // without the line end
	maxUserFile = 64 << 10
)

func readFile(path string, log *slog.Logger) ([]fileLine, error) {
	text, err := readLimited(path)
	if err != nil {
		if of, ok := errors.AsType[*fs.PathError](err); ok {
			err = of.Err // the message below already has the path
		}
		return nil, fmt.Errorf("cannot read the authentication file %s: %w", path, err)
	}
	list, err := parseUsers(text, log.With("file", path))
	if err != nil {
		return nil, fmt.Errorf("authentication file %s: %w", path, err)
	}
	return list, nil
}

// parseUsers parses lines user:password, of which memcached reads eight. Blank lines and comments do
// not count.
func parseUsers(text string, log *slog.Logger) (list []fileLine, err error) {
	for i, line := range strings.Split(text, "\n") {
		if trimmed := strings.TrimSpace(line); trimmed == "" || trimmed[0] == '#' {
			continue
		}
		if len(list) == maxUsers {
			log.Warn("the authentication file has too many users; ignoring the others", "read", maxUsers, "ignored_from_line", i+1)
			break
		}
		user, password, ok := strings.Cut(line, ":")
		switch {
		case !ok || textfile.IsGarbled(line):
			return nil, fmt.Errorf("line %d is not user:password; %s", i+1, textfile.Hint)
		case len(line) > maxUserLine:
			return nil, fmt.Errorf("line %d is longer than %d bytes", i+1, maxUserLine)
		case strings.TrimSpace(user) != user || strings.TrimSpace(password) != password:
			log.Warn("a user name or password in the authentication file begins or ends with a space; clients must send that space too", "line", i+1)
		case !utf8.ValidString(line):
			log.Warn("a line of the authentication file is not in UTF-8; clients must send the same bytes", "line", i+1)
		}
		list = append(list, fileLine{user, password})
	}
	if len(list) == 0 {
		return nil, errors.New("it has no line of the form user:password")
	}
	return list, nil
}

// readLimited returns the text of a file.
func readLimited(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxUserFile+1))
	if err == nil && len(text) > maxUserFile {
		err = errors.New("it is too large")
	}
	return textfile.Decode(text), err
}

// HashFile returns the users of this node's file for Document.Files, which takes a tenth of a second for each. It uses the
// hashes that the cluster has, so that a restart changes nothing, and a login needs one hash for all equal files.
func (d *Directory) HashFile() (users []FileUser) {
	t := d.Table()
lines:
	for _, l := range t.file {
		for _, h := range t.published(l.name) {
			if h.matches(l.password) {
				users = append(users, FileUser{[]byte(l.name), h})
				continue lines
			}
		}
		users = append(users, FileUser{[]byte(l.name), newHash(l.password, chosenRounds)})
	}
	return users
}
