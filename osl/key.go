package osl

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
)

var basePath atomic.Pointer[string]

// SetBasePath sets the base directory for sandbox keys: GenerateKey returns paths in its netns subdirectory. The
// default is /var/run/docker.
func SetBasePath(path string) { basePath.Store(&path) }

// GenerateKey returns the sandbox key (the path at which the namespace is mounted) for a container, made from the first
// 12 characters of its ID.
//
// If the ID starts with "-", as in "-abc", GenerateKey instead searches the existing keys for numbered names such as
// "1-abc" and "2-abc". It returns the key with the highest number, or "" if there is none.
func GenerateKey(containerID string) string {
	const keyLength = 12
	dir := "/var/run/docker/netns"
	if base := basePath.Load(); base != nil {
		dir = filepath.Join(*base, "netns")
	}
	key := func(id string) string { return filepath.Join(dir, filepath.Clean("/"+id[:min(len(id), keyLength)])) }
	if !strings.HasPrefix(containerID, "-") {
		return key(containerID)
	}
	entries, _ := os.ReadDir(dir) // an unreadable directory is treated as having no keys
	latest, highest := "", -1
	for _, entry := range entries {
		prefix, _, _ := strings.Cut(entry.Name(), "-")
		path := filepath.Join(dir, entry.Name())
		if n, err := strconv.Atoi(prefix); err == nil && n > highest && key(prefix+containerID) == path {
			latest, highest = path, n
		}
	}
	return latest
}
