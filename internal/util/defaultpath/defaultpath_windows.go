package defaultpath

import (
	"cmp"
	"os"
	"path/filepath"
)

// Paths on Windows. The public API has them as constants, so they cannot follow %ProgramData%.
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
