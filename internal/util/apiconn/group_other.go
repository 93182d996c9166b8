//go:build !unix

package apiconn

// socketGroup returns "" on systems without file groups.
func socketGroup(string) string { return "" }
