package kerneltest

import "os"

// Count returns how often a test repeats something: long if LIBNETWORK_LONG is set, as `make long` does.
func Count(short, long int) int {
	if os.Getenv("LIBNETWORK_LONG") != "" {
		return long
	}
	return short
}
