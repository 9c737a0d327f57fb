// Package build reports the version from which the program was built.
package build

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
)

const (
	// Next is the number of the coming release; docs/install/upgrade.md lists the earlier ones.
	Next = "0.15.0"
	// Development is the version of a build whose commit is unknown. The manifests of the packages have it until `make package` replaces it.
	Development = Next + "-dev"
)

// stamped is set by the linker in `make package`.
var stamped string

// Version is that of the package, or else the module's as the build recorded it: a tag, or a commit's time and id.
func Version() string {
	if stamped != "" {
		return stamped
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return named("")
	}
	return named(info.Main.Version)
}

// named gives a number to a version for which Go has found no tag.
func named(recorded string) string {
	if commit, untagged := strings.CutPrefix(recorded, "v0.0.0-"); untagged {
		return "v" + Next + "-0." + commit
	}
	if !strings.HasPrefix(recorded, "v") {
		return "v" + Development
	}
	return recorded
}

// Line is what a program says of its version.
func Line(program string) string {
	return fmt.Sprintf("%s %s %s %s/%s\n", program, Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
