package retain_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/desktop"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// uses has all exported functions below package client that take a string. Each use passes strings from buffers, and reuses these as
// soon as the call has returned, while the work that the call has left is still under way.
var uses = []struct {
	name         string
	functions    string
	inMemory     func(*memory)
	withPostgres func(*postgres)
}{
	{name: "options", inMemory: options,
		functions: "client.New clienttest.Cache.Client clienttls.FromDir migrations.File migrations.Table client.ClusterInfo.Shard"},
	{name: "shared load", inMemory: sharedLoad, functions: "client.Client.Get"},
	{name: "parked request", inMemory: parkedRequest, functions: "client.Client.Get"},
	{name: "late leases", inMemory: lateLeases, functions: "client.Client.GetMulti"},
	{name: "lease", inMemory: lease,
		functions: "client.Client.GetWithLease client.Client.SetIfLeaseValid client.Client.GiveBack client.Client.Peek"},
	{name: "fence", inMemory: slowFence, functions: "client.Client.FenceSource client.Client.ReportFence"},
	{name: "statistics", inMemory: statistics, functions: "client.WithKind clientotel.Observe"},
	{name: "freshness", inMemory: freshness, functions: "client.Client.Get cache.Cache.Get"},
	{name: "outage", inMemory: outage,
		functions: "client.Client.Invalidate client.Client.InvalidateStale client.Client.InvalidateTag client.Client.FlushPrefix " +
			"cache.Cache.Invalidate cache.Cache.InvalidateTag"},
	{name: "update", inMemory: update, functions: "client.Client.Update client.Client.UpdateTags client.WithTags client.Announce"},
	{name: "intent", inMemory: intent,
		functions: "client.Client.BeginIntent client.Client.CommitIntent client.Client.AbortIntent client.NewIntents"},
	{name: "typed load", inMemory: typedLoads, functions: "cache.Cache.Get"},
	{name: "abandoned batch", inMemory: abandonedBatch, functions: "cache.NewBatch cache.Cache.GetMany cache.Cache.Warm"},
	{name: "copies", inMemory: copies, functions: "cache.New cache.AllowLoss cache.Cache.Tenant cache.Cache.Key cache.ByID"},
	{name: "typed update", inMemory: typedUpdate,
		functions: "cache.Cache.Update cache.Cache.UpdateTag cache.Cache.Also cache.Cache.Tag cache.Cache.Announce"},
	{name: "generations", inMemory: generations,
		functions: "cache.NewGenerations cache.Cache.DependsOn cache.Generations.Tenant cache.Generations.Update cache.Generations.Also " +
			"cache.Generations.Announce cache.Generations.Invalidate"},
	{name: "store", inMemory: stores,
		functions: "store.New store.Store.Tenant store.Store.Get store.Store.Set store.Store.Add store.Store.Change store.Store.Take store.Store.Delete"},
	{name: "counter", inMemory: counters,
		functions: "store.NewCounter store.Counter.Tenant store.Counter.Get store.Counter.Add store.Counter.Increment store.Counter.Delete"},
	{name: "lock", inMemory: locks, functions: "store.NewLock store.Lock.Tenant store.Lock.Do store.Lock.TryDo"},
	{name: "page", inMemory: page, functions: "pagecache.Handler"},

	{name: "sqlfence", withPostgres: fenceOfSQL,
		functions: "sqlfence.Postgres sqlfence.MySQL sqlfence.SQLite sqlfence.Options.Filled sqlfence.Query sqlfence.QueryList sqlfence.QueryBatch " +
			"sqlfence.Fence.Install sqlfence.Fence.Installed sqlfence.Fence.Fence sqlfence.Fence.FenceMany sqlfence.Fence.LaterClusters sqlfence.Fence.Retire"},
	{name: "pgxfence", withPostgres: fenceOfPgx,
		functions: "pgxfence.New pgxfence.Fence.Exec " +
			"pgxfence.Fence.Install pgxfence.Fence.Installed pgxfence.Fence.Fence pgxfence.Fence.FenceMany pgxfence.Fence.LaterClusters pgxfence.Fence.Retire"},
	{name: "shared trip", withPostgres: sharedTrip, functions: "pgxfence.Query pgxfence.QueryList pgxfence.QueryBatch"},
	{name: "derivation", withPostgres: derivation, functions: "sqlcache.Load pgxcache.Load"},
	{name: "connector", withPostgres: connector, functions: "sqlcache.Open sqlcache.Register"},
	{name: "wrapped pool", withPostgres: wrappedPool, functions: "pgxcache.Pool.Query pgxcache.Pool.QueryRow pgxcache.Pool.Exec pgxcache.Pool.CopyFrom " +
		"pgxcache.Pool.BeginTx pgxcache.PoolConn.Query pgxcache.PoolConn.QueryRow pgxcache.PoolConn.Exec pgxcache.PoolConn.CopyFrom pgxcache.PoolConn.BeginTx"},
}

func TestNoEntryPointKeepsItsCallersString(t *testing.T) {
	for _, use := range uses {
		t.Run(use.name, func(t *testing.T) {
			if use.inMemory != nil {
				bubble.Test(t, func(t *testing.T) { use.inMemory(newMemory(&buffers{t: t, pause: synctest.Wait})) })
				return
			}
			t.Parallel()
			b := &buffers{t: t, pause: func() { time.Sleep(10 * time.Millisecond) }}
			use.withPostgres(&postgres{b, followed.New(t, database.Postgres, schema)})
		})
	}
}

// buffers makes strings whose memory is used again, as Fiber does.
type buffers struct {
	t     *testing.T
	pause func() // lets other goroutines run
	lent  []loan
}

type loan struct {
	text   string
	memory []byte
}

// lend returns a string that is valid until reuse.
func (b *buffers) lend(text string) string {
	const alone = 32 // the runtime puts smaller objects together
	memory := append(make([]byte, 0, len(text)+alone), text...)
	b.lent = append(b.lent, loan{text, memory})
	return unsafe.String(unsafe.SliceData(memory), len(memory))
}

// kept stands for lend in a caller whose strings stay valid.
func kept(text string) string { return text }

// overwrite ends the strings that were lent. The race detector reports whatever still reads them.
func (b *buffers) overwrite() map[weak.Pointer[byte]]string {
	ended := make(map[weak.Pointer[byte]]string)
	for _, l := range b.lent {
		for i := range l.memory {
			l.memory[i] = '#'
		}
		ended[weak.Make(unsafe.SliceData(l.memory))] = l.text
	}
	b.lent = nil
	return ended
}

// reuse is overwrite, and also fails if anything still refers to one of the strings, whether it reads that or not.
func (b *buffers) reuse() {
	b.t.Helper()
	const collections = 100
	ended := b.overwrite()
	for range collections {
		runtime.GC()
		for memory := range ended {
			if memory.Value() == nil {
				delete(ended, memory)
			}
		}
		if len(ended) == 0 {
			return
		}
		b.pause()
	}
	for _, text := range ended {
		b.t.Errorf("the caller's string %q is still kept", text)
	}
}

func TestEachEntryPointHasAUse(t *testing.T) {
	used := []string{"sqlcache.Unwrap"} // it takes a connection
	for _, use := range uses {
		used = append(used, strings.Fields(use.functions)...)
	}
	exported, withStrings := entryPoints(t)
	require.Subset(t, exported, used, "a use names a function that does not exist")
	for _, function := range withStrings {
		require.Contains(t, used, function, "add a use that passes it a string from a buffer")
	}
}

// entryPoints returns the exported functions of the packages that programs import, and those of them that may get a string.
func entryPoints(t *testing.T) (exported, withStrings []string) {
	files := publicFiles(t)
	holdsStrings := map[string]bool{"string": true, "any": true, "K": true, "V": true, "KeyValue": true}
	mentionsString := func(pkg string, expr ast.Expr) (found bool) {
		ast.Inspect(expr, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncType, *ast.StarExpr: // a callback, or a handle such as *client.Client
				return false
			case *ast.SelectorExpr:
				found = found || holdsStrings[n.Sel.Name] || holdsStrings[n.X.(*ast.Ident).Name+"."+n.Sel.Name]
				return false
			case *ast.Ident:
				found = found || holdsStrings[n.Name] || holdsStrings[pkg+"."+n.Name]
			}
			return true
		})
		return found
	}
	for _, file := range files {
		for n := range ast.Preorder(file) {
			spec, isType := n.(*ast.TypeSpec)
			if !isType {
				continue
			}
			if fields, isStruct := spec.Type.(*ast.StructType); isStruct {
				holdsStrings[file.Name.Name+"."+spec.Name.Name] = slices.ContainsFunc(fields.Fields.List, func(f *ast.Field) bool {
					return len(f.Names) > 0 && f.Names[0].IsExported() && mentionsString(file.Name.Name, f.Type)
				})
			}
		}
	}
	for _, file := range files {
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction {
				continue
			}
			name, isExported := nameOf(function)
			if !isExported {
				continue
			}
			pkg := file.Name.Name
			exported = append(exported, pkg+"."+name)
			if slices.ContainsFunc(function.Type.Params.List, func(f *ast.Field) bool { return mentionsString(pkg, f.Type) }) {
				withStrings = append(withStrings, pkg+"."+name)
			}
		}
	}
	return exported, withStrings
}

func publicFiles(t *testing.T) (files []*ast.File) {
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{"internal", "testdata", "fencetest"}, entry.Name()):
			return fs.SkipDir
		case desktop.IsLitter(path), !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		files = append(files, file)
		return err
	})
	require.NoError(t, err)
	return files
}

// nameOf returns FUNCTION or TYPE.METHOD.
func nameOf(function *ast.FuncDecl) (name string, isExported bool) {
	if function.Recv == nil {
		return function.Name.Name, function.Name.IsExported()
	}
	for n := range ast.Preorder(function.Recv.List[0].Type) {
		if receiver, ok := n.(*ast.Ident); ok {
			return receiver.Name + "." + function.Name.Name, receiver.IsExported() && function.Name.IsExported()
		}
	}
	return "", false
}
