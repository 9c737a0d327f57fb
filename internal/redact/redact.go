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

	passwordOfArgument = regexp.MustCompile(`(?s)^[^/]*:.*@`) // a path has a slash before its colon

	// Digits and a slash after the colon are a port and a path, as in the key "https://example.com:8080/@ann".
	loginInText = regexp.MustCompile(`(://[^\s/:@]*:)(?:[^\d\s]\S*|\d+[^\d\s/]\S*|\d+)@`)
	// A keyword of PostgreSQL stands alone, and its value ends only at a space. Any other one ends at the next parameter.
	keywordInText   = regexp.MustCompile(`(?i)((?:^|[\s"'=\x60])\w*password\s*=\s*)(?:'(?:\\.|[^'])*'?|"[^"]*"|(?:\\.|\S)*)`)
	parameterInText = regexp.MustCompile(`(?i)(password\s*=\s*)(?:'(?:\\.|[^'])*'?|[^&\s]*)`)

	mysqlLoginInText = regexp.MustCompile(`([^\s:]:)\S+(@(?:tcp[46]?|unix)?\()`)
)

// Address hides the login in something that was given as an address, or as a list of them.
func Address(addr string) string {
	addr = parameterOfAddress.ReplaceAllString(addr, "${1}xxxxx")
	return loginOfAddress.ReplaceAllString(addr, "${1}xxxxx@")
}

// Argument hides the login in a misplaced argument, if that could be an address with a password. It leaves "product@acme:7".
func Argument(arg string) string {
	if passwordOfArgument.MatchString(arg) || parameterOfAddress.MatchString(arg) {
		return Address(arg)
	}
	return Text(arg)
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
	text = keywordInText.ReplaceAllString(text, "${1}xxxxx")
	text = parameterInText.ReplaceAllString(text, "${1}xxxxx")
	text = mysqlLoginInText.ReplaceAllString(text, "${1}xxxxx${2}")
	return loginInText.ReplaceAllString(text, "${1}xxxxx@")
}
