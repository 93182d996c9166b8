//go:build !unix

package apiconn

// socketGroup returns an empty name: there are no groups of files.
func socketGroup(string) string { return "" }
