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
	ResolvConf = "" // any user could create \etc\resolv.conf
)

// PluginSockets returns no directory: Docker has none on Windows.
func PluginSockets() []string { return nil }

// PluginSpecs returns Docker's directory of .spec and .json files.
func PluginSpecs() []string {
	return []string{filepath.Join(cmp.Or(os.Getenv("ProgramData"), `C:\ProgramData`), "docker", "plugins")}
}
