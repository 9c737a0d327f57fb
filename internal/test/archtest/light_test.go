package archtest

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A small program that uses the client.
const (
	helloModule = `module example.com/hello

go 1.27.0

replace github.com/leasecache/leasecache => `

	helloProgram = `package main

import (
	"context"
	"fmt"

	"github.com/leasecache/leasecache/client"
)

func main() {
	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
	if err != nil {
		panic(err)
	}
	fmt.Println(c.Get(context.Background(), "greeting", func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte("hello")}, nil
	}))
}
`
)

// The client adds one module to a program.
func TestClientIsLight(t *testing.T) {
	process.NeedsTime(t)
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	dir := t.TempDir()
	run := func(dir string, env []string, args ...string) string {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "go %v: %s", args, out)
		return string(out)
	}
	// The rest works without a network, once the module cache has what these commands need.
	run(root, nil, "mod", "graph")
	run(root, nil, "list", "-deps", module+"/client")
	offline := []string{"GOPROXY=off", "GOFLAGS=", "GOWORK=off"}

	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	require.NoError(t, err)
	for name, text := range map[string]string{"go.mod": helloModule + strconv.Quote(root) + "\n", "go.sum": string(sums), "main.go": helloProgram} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	run(dir, offline, "get", module+"/client")
	run(dir, offline, "build", "-o", "hello", ".")
	hello := filepath.Join(dir, "hello")
	info, err := buildinfo.ReadFile(hello)
	require.NoError(t, err)
	var modules []string
	for _, m := range info.Deps {
		modules = append(modules, m.Path)
	}
	require.Equal(t, []string{"github.com/cespare/xxhash/v2", module}, modules)
}
