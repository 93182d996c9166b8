package cnm

import (
	"strings"
	"unicode"
)

// maxID is the maximum length of an ID in bytes. IDs are used as file names, so it equals NAME_MAX.
const maxID = 255

// CheckID returns an error unless id is safe to use as a store key and as a file name.
func CheckID(id string) error {
	if id == "" || len(id) > maxID || id == "." || id == ".." {
		return ErrInvalidID(id)
	}
	for _, r := range id {
		if r > unicode.MaxASCII || (!unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)) {
			return ErrInvalidID(id)
		}
	}
	return nil
}

// CheckPrintable returns an error if name is blank or contains control characters.
func CheckPrintable(name string) error {
	if strings.TrimSpace(name) == "" || strings.ContainsFunc(name, unicode.IsControl) {
		return ErrInvalidName(name)
	}
	return nil
}
