// Package kernel sets sysctls, with the API of moby/libnetwork.
package kernel

import (
	"log/slog"
	"os"
	"strings"
)

type condition func(current, wanted string) bool

// OSValue is the value for one sysctl.
type OSValue struct {
	Value string
	// CheckFn receives the sysctl's current value and the wanted value, and reports whether to write the wanted value.
	// If CheckFn is nil, the value is always written.
	CheckFn condition
}

// ApplyOSTweaks sets sysctls, with keys such as "net.ipv4.ip_forward", in the calling thread's namespaces. It logs failures.
func ApplyOSTweaks(sysctls map[string]*OSValue) {
	for key, value := range sysctls {
		path := "/proc/sys/" + strings.ReplaceAll(key, ".", "/")
		current, err := os.ReadFile(path)
		if err == nil && (value.CheckFn == nil || value.CheckFn(strings.TrimSpace(string(current)), value.Value)) {
			err = os.WriteFile(path, []byte(value.Value), 0)
		}
		if err != nil {
			slog.Error("set sysctl", "key", key, "error", err)
		}
	}
}
