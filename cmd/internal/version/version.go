// Package version reports the version of dnet's programs.
package version

import "runtime/debug"

// stamp is the version that `make dnet` sets through the linker.
var stamp string //nolint:gochecknoglobals // the linker writes to nothing else

// Version returns the version set by the linker, or else the module's version from the build information, or else "development".
func Version() string {
	if stamp != "" {
		return stamp
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "development"
}
