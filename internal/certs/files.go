package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

// Files are the paths of PEM files; "" for none.
type Files struct {
	Cert string // the certificate, then its intermediates
	Key  string
	CA   string // the authorities to trust
}

// InDir returns the files of a directory. Their names are those of a Kubernetes secret.
func InDir(dir string) Files {
	return Files{Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), CA: filepath.Join(dir, "ca.crt")}
}

// InClientDir is InDir for a client, which need not have a certificate.
func InClientDir(dir string) Files {
	f := InDir(dir)
	if !exists(f.Cert) && !exists(f.Key) {
		return Files{CA: f.CA}
	}
	return f
}

// AuthorityKey returns where a node looks for the key that signs for join tokens; "" without CA.
func (f Files) AuthorityKey() string {
	if f.CA == "" {
		return ""
	}
	return keyBeside(f.CA)
}

// HasCert reports whether the file of the certificate exists.
func (f Files) HasCert() bool { return exists(f.Cert) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Client reads the files, and returns the settings for connections to client and admin ports.
func (f Files) Client() (*tls.Config, error) {
	m, err := f.load()
	if err != nil {
		return nil, err
	}
	return m.client(), nil
}

// contents are those of Files.
type contents struct{ cert, key, ca string }

func (f Files) read() (contents, error) {
	var all [3]string
	for i, path := range [...]string{f.Cert, f.Key, f.CA} {
		if path == "" {
			continue
		}
		data, err := readFile(path)
		if err != nil {
			return contents{}, err
		}
		all[i] = string(data)
	}
	return contents{all[0], all[1], all[2]}, nil
}

// maxFile is several times the size of a system's bundle of authorities.
const maxFile = 1 << 20

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(data) > maxFile {
		return nil, fmt.Errorf("%s is too large for a file of certificates or a key", path)
	}
	return tidy(data), err
}

func readCertificates(path string) ([]*x509.Certificate, error) {
	data, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return parseCertificates(path, data)
}

// write stores the certificate last, so a directory that has one is complete.
func (f Files) write(c contents) error {
	if err := writeFile(f.CA, []byte(c.ca), 0o644); err != nil {
		return err
	}
	if err := writeFile(f.Key, []byte(c.key), 0o600); err != nil {
		return err
	}
	return writeFile(f.Cert, []byte(c.cert), 0o644)
}

// writeFile replaces a file in one step, because a node may read it at any time.
func writeFile(path string, data []byte, mode fs.FileMode) error {
	if err := atomicfile.MakeDir(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteFunc(path, atomicfile.Options{Durability: atomicfile.SyncAllIfAllowed}, func(f *os.File) error {
		_, err := f.Write(data)
		return errors.Join(err, f.Chmod(mode)) // unlike Options.Mode, Chmod ignores the umask
	})
}
