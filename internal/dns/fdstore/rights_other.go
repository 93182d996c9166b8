//go:build !unix

package fdstore

// rights returns nil on systems without Unix sockets, which have no systemd.
func rights(uintptr) []byte { return nil }
