package defaultpath

import (
	"cmp"
	"os"
	"path/filepath"
)

// Default paths on Windows. They cannot be derived from %ProgramData%, because the public API exposes them as
// constants.
const (
	DataDir    = `C:\ProgramData\libnetwork`
	ExecRoot   = `C:\ProgramData\libnetwork\run`
	ResolvConf = "" // Windows has none; \etc\resolv.conf would be unsafe, because any user could create it
)

// PluginSockets returns no directory: Docker has none on Windows.
func PluginSockets() []string { return nil }

// PluginSpecs returns Docker's directory of .spec and .json files.
func PluginSpecs() []string {
	return []string{filepath.Join(cmp.Or(os.Getenv("ProgramData"), `C:\ProgramData`), "docker", "plugins")}
}
