package standin

import (
	"strings"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
)

// Hint returns a pointer to this mode if the arguments of leasecached contain an option that only
// memcached has. Otherwise it returns "".
func Hint(args []string) string {
	if memcachedFlags(args) {
		return "for memcached's flags use: leasecached memcached ..."
	}
	return ""
}

// memcachedFlags reports whether args contain an option that only memcached has. Then the
// user probably wants leasecached to replace memcached.
func memcachedFlags(args []string) bool {
	for _, arg := range args {
		switch {
		case arg == "--":
			return false
		case strings.HasPrefix(arg, "--"):
			name, _, _ := strings.Cut(arg[2:], "=")
			if o, err := longOption(memcachedOptions, name); err == nil && o.long == name && !config.IsSetting(name) {
				return true
			}
		case len(arg) > 1 && arg[0] == '-' && letterOption(memcachedOptions, arg[1]) != nil:
			return true
		}
	}
	return false
}
