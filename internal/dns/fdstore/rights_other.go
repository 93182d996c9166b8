//go:build !unix

package fdstore

// rights is nothing: there is no systemd.
func rights(uintptr) []byte { return nil }
