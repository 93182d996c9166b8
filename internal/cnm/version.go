package cnm

import "fmt"

// CheckVersion refuses stored data that a later release wrote in a format above the highest known.
func CheckVersion(stored, highest int) error {
	if stored > highest {
		return E("", Unsupported, fmt.Errorf("has format version %d, but this release reads up to %d; use a newer release", stored, highest))
	}
	return nil
}
