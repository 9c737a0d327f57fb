package cli

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Exactly requires n arguments. Its error shows the command's usage.
func Exactly(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != n {
			return fmt.Errorf("%w: use `%s %s`", ErrUsage, c.Parent().CommandPath(), c.Use)
		}
		return nil
	}
}

// FlagInRange checks the value of a flag.
func FlagInRange[T cmp.Ordered](name string, value, least, most T) error {
	if value >= least && value <= most {
		return nil
	}
	return fmt.Errorf("%s must be from %v to %v", name, least, most)
}

// KeyFlags says how keys are written on the command line.
type KeyFlags struct{ base64 bool }

// Register adds the flag to a command.
func (k *KeyFlags) Register(c *cobra.Command) {
	c.Flags().BoolVar(&k.base64, "base64", false, "the keys are in base64, for keys with white space or unprintable bytes")
}

// Name converts an argument to a key.
func (k *KeyFlags) Name(arg string) (api.Name, error) {
	key := []byte(arg)
	if k.base64 {
		var err error
		if key, err = base64.StdEncoding.DecodeString(arg); err != nil {
			return api.Name{}, fmt.Errorf("%w: %q is not base64 (standard alphabet, padded): %w", ErrUsage, arg, err)
		}
	}
	if len(key) == 0 || len(key) > maxKey {
		return api.Name{}, fmt.Errorf("%w: a key has 1 to %d bytes, %q has %d", ErrUsage, maxKey, arg, len(key))
	}
	return api.NameOf(key), nil
}

const maxKey = 250

// PrefixQuery returns the URL parameters for an optional prefix.
func (k *KeyFlags) PrefixQuery(c *cobra.Command, args []string) (url.Values, error) {
	switch {
	case len(args) > 1:
		return nil, fmt.Errorf("%w: give one prefix or none, not %d", ErrUsage, len(args))
	case len(args) == 0 || args[0] == "":
		return url.Values{}, nil
	}
	name, err := k.Name(args[0])
	if err != nil {
		return nil, err
	}
	k.Warn(c, args[0])
	prefix, err := name.Bytes()
	return url.Values{"prefix": {string(prefix)}}, err
}

// Warn warns of keys that are probably misspelled: as WarnOfNames does, and of each that still has the quotes of a list.
func (k *KeyFlags) Warn(c *cobra.Command, keys ...string) {
	if k.base64 {
		return
	}
	WarnOfNames(c, keys...)
	for _, given := range keys {
		key, err := strconv.Unquote(given)
		listed := api.NameOf([]byte(key))
		if err == nil && listed.Key64 != "" && listed.String() == given {
			c.PrintErrf("warning: the quotes of %s count as part of the key; for the key that is listed so, use --base64 %s\n", given, listed.Key64)
		}
	}
}

// WarnOfNames warns of the first key, tag or prefix that looks like a pattern, and of the first with an invisible character from a Windows
// text file. Such a name is valid, so the command would succeed, and miss the keys that were meant.
func WarnOfNames(c *cobra.Command, names ...string) {
	if i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, "*") }); i >= 0 {
		c.PrintErrf("warning: %q is not a pattern: * matches only itself; a prefix needs none, as in `leasectl flush --prefix price:`\n", names[i])
	}
	for _, name := range names {
		if meant := WithoutStrayCharacters(name); meant != name {
			c.PrintErrf("warning: %q is not %q: it has a carriage return or a byte order mark; "+
				"convert your list with dos2unix, and repeat the command\n", name, meant)
			return
		}
	}
}

// WithoutStrayCharacters removes a byte order mark at the start of a name, and a carriage return at its end.
func WithoutStrayCharacters(name string) string {
	return strings.TrimPrefix(strings.TrimRight(name, "\r"), "\ufeff")
}
