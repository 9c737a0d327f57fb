// Package build reports the version from which the program was built.
package build

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// stamped is set by the linker in `make package`.
var stamped string

// Version is that of the package, or else the module's as the build recorded it: a tag, or a commit's time and id.
func Version() string {
	if stamped != "" {
		return stamped
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "(devel)"
	}
	return info.Main.Version
}

// Line is what a program says of its version.
func Line(program string) string {
	return fmt.Sprintf("%s %s %s %s/%s\n", program, Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
