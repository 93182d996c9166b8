// Package version reports the version of dnet's programs.
package version

import "runtime/debug"

// Number is the release that this tree is, or will become. scripts/version reads this line, and the first heading of the
// changelog has the same number.
const Number = "0.12.0"

// Previous is the release before Number. It is the oldest that may share a cluster with this one.
const Previous = "0.11.0"

// stamp is the version that `make dnet` sets through the linker.
var stamp string //nolint:gochecknoglobals // the linker writes to nothing else

// Version returns the version set by the linker. Without one it returns Number, marked as a development build unless the
// go command built the module at that tag.
func Version() string {
	if stamp != "" {
		return stamp
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version == "v"+Number {
		return Number
	}
	return Number + "~dev"
}
