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

	passwordOfArgument = regexp.MustCompile(`(?s):.*@`)

	// Digits and a slash after the colon are a port and a path, as in the key "https://example.com:8080/@ann".
	loginInText     = regexp.MustCompile(`(://[^\s/:@]*:)(?:[^\d\s]\S*|\d+[^\d\s/]\S*|\d+)@`)
	parameterInText = regexp.MustCompile(`(?i)([?&]\w*password=)[^&\s]*|(password\s*=\s*)(?:'(?:\\.|[^'])*'?|"[^"]*"|(?:\\.|\S)*)`)

	// As in user:password@tcp(host)/database and user:password@/database. The colon of a URL's scheme begins no password.
	mysqlLoginInText = regexp.MustCompile(`([^\s:]:)(?:[^\s/]|/[^/\s])\S*(@(?:\w*\(|/))`)
)

// Address hides the login in something that was given as an address, or as a list of them.
func Address(addr string) string {
	addr = parameterOfAddress.ReplaceAllString(addr, "${1}xxxxx")
	return loginOfAddress.ReplaceAllString(addr, "${1}xxxxx@")
}

// Argument hides the login in a misplaced argument, if that could be an address with a password. It leaves "product@acme:7".
func Argument(arg string) string {
	if passwordOfArgument.MatchString(arg) || parameterInText.MatchString(arg) {
		return Address(arg)
	}
	return arg
}

// CheckAddress returns an error if an address has a login. Call it before any step that splits or quotes the address.
func CheckAddress(addr string) error {
	shown := Address(addr)
	if shown == addr {
		return nil
	}
	return fmt.Errorf("%.80q is not HOST:PORT: an address cannot contain a user or a password", shown)
}

// Text hides the passwords of URLs, of MySQL's DSNs and of "password=" in any text. It leaves a key such as "user:ann@example.com".
func Text(text string) string {
	text = parameterInText.ReplaceAllString(text, "${1}${2}xxxxx")
	text = mysqlLoginInText.ReplaceAllString(text, "${1}xxxxx${2}")
	return loginInText.ReplaceAllString(text, "${1}xxxxx@")
}
