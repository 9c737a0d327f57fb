// Package executable identifies the running program.
package executable

import (
	"crypto/rand"
	"crypto/sha256"
	"io"
	"os"
	"sync"
)

// Digest stands for the running program, so that a new release does not take the pages and values of an old one. If the program
// cannot be read, the process shares them with no other.
var Digest = sync.OnceValue(func() string {
	name, _ := os.Executable()                              // after an error, the empty name cannot be opened
	for _, path := range []string{"/proc/self/exe", name} { // a deploy may have replaced the second
		if digest, err := digestOf(path); err == nil {
			return digest
		}
	}
	return rand.Text()
})

func digestOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return string(hash.Sum(nil)), err
}
