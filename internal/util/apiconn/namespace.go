package apiconn

import (
	"os"
	"strings"
)

const ownNamespace = "/proc/thread-self/ns/net"

// Namespace returns an identifier of the caller's network namespace that is unique across machines. It returns "" on
// systems other than Linux.
func Namespace() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink(ownNamespace)
	if bootErr != nil || err != nil {
		return ""
	}
	return strings.TrimSpace(string(boot)) + "/" + namespace
}

// InNamespace reports whether the caller is in the network namespace at path. It returns true for an empty path.
func InNamespace(path string) bool {
	own, ownErr := os.Stat(ownNamespace)
	other, err := os.Stat(path)
	return path == "" || (ownErr == nil && err == nil && os.SameFile(own, other))
}
