// Package plaintext makes untrusted text safe to show on a terminal.
package plaintext

import (
	"strings"
	"unicode"
)

// Sanitize returns text as one line of printable characters. It turns line breaks and other white space into spaces,
// and removes invalid UTF-8 and all other characters that do not print, such as those that start an escape sequence
// or reorder text.
func Sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsPrint(r):
			return r
		case unicode.IsSpace(r):
			return ' '
		default:
			return -1
		}
	}, strings.ToValidUTF8(text, ""))
}
