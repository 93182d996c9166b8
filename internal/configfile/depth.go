package configfile

import (
	"fmt"
	"regexp"
)

// maxDepth bounds the nesting of tables, arrays and dotted keys. The parser's memory grows with its square.
const maxDepth = 100

// structure matches a string, a comment, or one character that opens, closes or ends a level.
var structure = regexp.MustCompile(`(?s)"""(?:[^\\]|\\.)*?"{3,5}|'''.*?'{3,5}|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#[^\n]*|[\[\]{}.\n]`)

// checkDepth returns an error if a TOML text is nested too deeply.
func checkDepth(text string) error {
	var brackets, dots int

	for _, token := range structure.FindAllString(text, -1) {
		switch token {
		case "[", "{":
			brackets++
		case "]", "}":
			brackets = max(brackets-1, 0)
		case ".":
			dots++
		case "\n":
			dots = 0
		}

		if brackets+dots > maxDepth {
			return fmt.Errorf("is nested deeper than the limit of %d levels", maxDepth)
		}
	}

	return nil
}
