package resident

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

// Available returns how much memory the process can have: that of the machine, or less if a control
// group limits it, as in a container. source is the file that says so.
func Available() (bytes int64, source string, err error) { return available(os.DirFS("/")) }

func available(root fs.FS) (bytes int64, source string, err error) {
	if bytes, err = machineMemory(root); err != nil {
		return 0, "", err
	}
	source = "/proc/meminfo"
	groups, err := memoryGroups(root)
	if err != nil {
		return bytes, source, nil // a system without control groups
	}
	for _, dir := range groups {
		for _, name := range limitFiles {
			file := path.Join(dir, name)
			if limit, ok := readLimit(root, file); ok && limit < bytes {
				bytes, source = limit, "/"+file
			}
		}
	}
	return bytes, source, nil
}

// limitFiles are the limits of a control group: two of version 2, and one of version 1. Above
// memory.high the system slows a process down until it hardly runs.
var limitFiles = []string{"memory.max", "memory.high", "memory.limit_in_bytes"}

// readLimit reads a memory limit of a control group. It returns false if there is no limit: the root of a hierarchy has no such file.
func readLimit(root fs.FS, file string) (int64, bool) {
	text, err := fs.ReadFile(root, file)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64) // "max" is no number
	return int64(min(n, math.MaxInt64)), err == nil && n > 0
}

func machineMemory(root fs.FS) (int64, error) {
	text, err := fs.ReadFile(root, "proc/meminfo")
	if err != nil {
		return 0, err
	}
	var kib int64
	if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kib); err != nil {
		return 0, fmt.Errorf("meminfo: %w", err)
	}
	return kib << 10, nil
}

// memoryGroups returns the directories of the control groups that limit the memory of this process: its
// own and all above it, as far as they are mounted.
func memoryGroups(root fs.FS) (dirs []string, err error) {
	membership, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	mounts, err := fs.ReadFile(root, "proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	own := make(map[string]string) // the group by the type of its file system
	for line := range strings.Lines(string(membership)) {
		// hierarchy:controllers:group
		if f := strings.SplitN(strings.TrimSpace(line), ":", 3); len(f) == 3 {
			switch {
			case f[0] == "0":
				own["cgroup2"] = f[2]
			case hasWord(f[1], "memory"):
				own["cgroup"] = f[2]
			}
		}
	}
	for line := range strings.Lines(string(mounts)) {
		// id parent device root mountpoint options [more]... - type source options
		mount, system, _ := strings.Cut(strings.TrimSpace(line), " - ")
		m, s := strings.Fields(mount), strings.Fields(system)
		if len(m) < 5 || len(s) < 3 || s[0] == "cgroup" && !hasWord(s[2], "memory") {
			continue
		}
		group, ok := own[s[0]]
		if !ok {
			continue
		}
		top := strings.TrimPrefix(unescape.Replace(m[4]), "/")
		// In a container, the mount often begins at the container's own group.
		below, inside := strings.CutPrefix(group, strings.TrimSuffix(unescape.Replace(m[3]), "/"))
		if !inside || !strings.HasPrefix(below, "/") || strings.HasPrefix(below, "/..") {
			below = ""
		}
		for dir := path.Join(top, below); dir != "." && len(dir) >= len(top); dir = path.Dir(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs, nil
}

func hasWord(list, word string) bool {
	for w := range strings.SplitSeq(list, ",") {
		if w == word {
			return true
		}
	}
	return false
}

// unescape decodes the paths in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
