package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/build"
)

// release is what all packages of one run have in common.
type release struct {
	version string    // semantic, without the v
	time    time.Time // time of the commit, used as the modification time of all files

	toolchain string // the Go that compiles the programs, such as go1.27.5; empty for the installed one
}

// versionSyntax is what Helm, Debian and the tags of images all accept.
var versionSyntax = regexp.MustCompile(`^(\d+\.\d+)\.(\d+)(-[0-9A-Za-z]+(?:[.-][0-9A-Za-z]+)*)?$`)

func newRelease(version string) (release, error) {
	r := release{version: strings.TrimPrefix(version, "v"), time: time.Now().UTC()}
	seconds, err := strconv.ParseInt(git("log", "-1", "--format=%ct"), 10, 64)
	if err == nil {
		r.time = time.Unix(seconds, 0).UTC()
	}
	if err == nil && version == "" {
		r.version = versionOf(git("describe", "--tags", "--match=v[0-9]*", "--long", "--always", "--abbrev=12", "--dirty"), r.time)
	}
	if !versionSyntax.MatchString(r.version) {
		return r, fmt.Errorf("%q is not a version: give one such as VERSION=1.2.3 or VERSION=1.2.3-rc.1", r.version)
	}
	return r, nil
}

var afterTag = regexp.MustCompile(`^v(.+)-(\d+)-g([0-9a-f]+(-dirty)?)$`)

// versionOf turns the output of `git describe --long` into the tag, or into a pseudo-version like Go's, which sorts between
// the last tag and the next.
func versionOf(described string, commit time.Time) string {
	stamp := commit.Format("20060102150405-")
	m := afterTag.FindStringSubmatch(described)
	if m == nil {
		return build.Next + "-0." + stamp + described
	}
	tag, distance, id, dirty := m[1], m[2], m[3], m[4]
	parts := versionSyntax.FindStringSubmatch(tag)
	switch {
	case parts == nil, distance == "0" && dirty == "":
		return tag
	case parts[3] != "":
		return tag + ".0." + stamp + id
	}
	patch, _ := strconv.Atoi(parts[2])
	return fmt.Sprintf("%s.%d-0.%s%s", parts[1], patch+1, stamp, id)
}

// git runs git, and returns its output. It returns "" outside a repository.
func git(args ...string) string {
	out, _ := exec.Command("git", args...).Output()
	return strings.TrimSpace(string(out))
}

// compile returns the directory with the programs. Only the linker's flags differ from `make build`, so both share the build cache.
func (r release) compile(system, arch string) (string, error) {
	dir := filepath.Join(workspace, system+"_"+arch)
	cmd := exec.Command("go", "build", "-o", dir+"/",
		"-ldflags=-s -w -X github.com/leasecache/leasecache/internal/build.stamped=v"+r.version, "./cmd/leasecached", "./cmd/leasectl")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch)
	if r.toolchain != "" {
		cmd.Env = append(cmd.Env, "GOTOOLCHAIN="+r.toolchain)
	}
	cmd.Stderr = os.Stderr
	return dir, cmd.Run()
}

// outputOf runs a program.
func outputOf(program string, args ...string) (string, error) {
	out, err := exec.Command(program, args...).Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return string(out), nil
}
