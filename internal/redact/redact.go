// Package redact hides the passwords that users put into addresses, so that errors and logs can still show the rest.
package redact

import (
	"fmt"
	"regexp"
)

var (
	// A password may contain any character, so a login reaches to the last "@".
	loginOfAddress     = regexp.MustCompile(`(?s)^([\w+.-]+://)?.+@`)
	parameterOfAddress = regexp.MustCompile(`(?is)((?:password|passwd|pwd)\s*=).+`)

	loginInText     = regexp.MustCompile(`(://[^\s/:@]*:)\S+@`)
	parameterInText = regexp.MustCompile(`(?i)(password\s*=\s*)(?:'(?:\\.|[^'])*'?|[^&\s]*)`)
)

// Address hides the login in something that was given as an address, or as a list of them.
func Address(addr string) string {
	addr = parameterOfAddress.ReplaceAllString(addr, "${1}xxxxx")
	return loginOfAddress.ReplaceAllString(addr, "${1}xxxxx@")
}

// CheckAddress returns an error if an address has a login. Call it before any step that splits or quotes the address.
func CheckAddress(addr string) error {
	shown := Address(addr)
	if shown == addr {
		return nil
	}
	return fmt.Errorf("%.80q is not HOST:PORT: an address cannot contain a user or a password", shown)
}

// Text hides the passwords of URLs and of "password=" in any text. It leaves a key such as "user:ann@example.com".
func Text(text string) string {
	text = parameterInText.ReplaceAllString(text, "${1}xxxxx")
	return loginInText.ReplaceAllString(text, "${1}xxxxx@")
}
