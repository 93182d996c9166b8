package cnm

import (
	"strings"
	"unicode"
)

// longestID is how long an id may be, in bytes: as the name of a file (NAME_MAX).
const longestID = 255

// CheckID accepts what is safe as a key in a store and in a file name.
func CheckID(id string) error {
	if id == "" || len(id) > longestID || id == "." || id == ".." {
		return ErrInvalidID(id)
	}
	for _, r := range id {
		if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r) {
			return ErrInvalidID(id)
		}
	}
	return nil
}

// CheckPrintable accepts any text that is not blank and can be printed.
func CheckPrintable(name string) error {
	if strings.TrimSpace(name) == "" || strings.ContainsFunc(name, unicode.IsControl) {
		return ErrInvalidName(name)
	}
	return nil
}
