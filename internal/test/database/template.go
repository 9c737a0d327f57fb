package database

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// copyTemplate fills the data directory with a copy of an initialized one, which takes a tenth of the time of an initialization. The first server
// of each kind leaves that template in the user's cache directory.
//
// All copies of a PostgreSQL have the same system identifier, as physical backups do.
func (s *Server) copyTemplate() error {
	template, err := s.templateDir()
	if err != nil {
		return err
	}
	if _, err := os.Stat(template); errors.Is(err, fs.ErrNotExist) {
		return s.createTemplate(template)
	}
	if err := os.Mkdir(s.data(), 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(s.data(), os.DirFS(template)); err != nil {
		return err
	}
	return chown(s.data(), s.kind.user)
}

// templateDir returns a name that changes with the server's program, and with the command that initializes it.
func (s *Server) templateDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	program, err := os.Stat(s.kind.serve(s.bin, "", "", 0, nil)[0])
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(fmt.Append(nil, s.bin, program.Size(), program.ModTime().Unix(), s.kind.install(s.bin, "")))
	return filepath.Join(cache, "leasecache-test", fmt.Sprintf("%s-%x", program.Name(), sum[:8])), nil
}

// createTemplate initializes the data directory, and saves a copy of it.
func (s *Server) createTemplate(template string) error {
	if err := s.run(s.kind.install(s.bin, s.data())...); err != nil {
		return err
	}
	// MySQL keeps its UUID in this file, and does not replicate between servers that have the same one.
	if err := os.RemoveAll(filepath.Join(s.data(), "auto.cnf")); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(template), 0o700); err != nil {
		return err
	}
	draft, err := os.MkdirTemp(filepath.Dir(template), "draft-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(draft)
	if err := os.CopyFS(draft, os.DirFS(s.data())); err != nil {
		return err
	}
	err = os.Rename(draft, template)
	if errors.Is(err, fs.ErrExist) { // another test was faster
		return nil
	}
	return err
}
