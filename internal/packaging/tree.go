package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// tree maps the paths of files to their contents. A path that ends with a slash is a directory; parents are implied.
type tree map[string][]byte

// readTree reads all files below a directory. It leaves out hidden files, which are those of an editor or a file manager.
func readTree(dir string) (tree, error) {
	t, root := tree{}, os.DirFS(dir)
	return t, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") {
			t[name], err = fs.ReadFile(root, name)
		}
		return err
	})
}

func union(trees ...tree) tree {
	all := tree{}
	for _, t := range trees {
		maps.Copy(all, t)
	}
	return all
}

func (t tree) under(dir string) tree {
	moved := tree{}
	for name, content := range t {
		moved[dir+"/"+name] = content
	}
	return moved
}

// tar returns the tree as a tar archive. All files belong to root; scripts and files in a bin directory are executable. adjust
// may change the headers.
func (t tree) tar(modified time.Time, adjust ...func(*tar.Header)) []byte {
	all := maps.Clone(t)
	for name := range t {
		for i, c := range name {
			if c == '/' {
				all[name[:i+1]] = nil
			}
		}
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		// dpkg does not read the format PAX.
		h := &tar.Header{Name: name, Size: int64(len(all[name])), Mode: 0o644, ModTime: modified, Format: tar.FormatGNU}
		if strings.HasSuffix(name, "/") || path.Base(path.Dir(name)) == "bin" || bytes.HasPrefix(all[name], []byte("#!")) {
			h.Mode = 0o755
		}
		for _, f := range adjust {
			f(h)
		}
		must(w.WriteHeader(h))
		_, err := w.Write(all[name])
		must(err)
	}
	must(w.Close())
	return b.Bytes()
}

func compress(content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(content)
	must(err)
	must(w.Close())
	return b.Bytes()
}

// must panics on an error. It serves encoders that write to memory, which only a bug makes fail.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
