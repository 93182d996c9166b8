// Package release compares the versions that programs, packages and kernels report.
package release

import (
	"regexp"
	"strings"

	"github.com/hashicorp/go-version"
)

// pattern matches a release number, and the pre-release that a package marks with "~". The rest of a version belongs to
// a vendor's build, as in "6.1.0-18-amd64" and "28.5.2+dfsg". Semantic versioning would take the first for a pre-release.
var pattern = regexp.MustCompile(`^v?(\d+(?:\.\d+)+|\d+$)(~[[:alnum:].]+)?`)

// Number returns the release number of a version: "28.5.2" for "v28.5.2+dfsg". It returns "" for a version without one,
// such as the "dev" or the commit ID of a build from source.
func Number(text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}

	return ""
}

// Compare returns -1, 0 or 1 if version a is older than, equal to or newer than version b. As in dpkg and rpm, "1.0~rc1"
// comes before "1.0". A version without a number is the oldest.
func Compare(a, b string) int { return parse(a).Compare(parse(b)) }

// IsBefore reports whether a version's release number is lower than a minimum. A pre-release counts as its release, and
// a version without a number is before any minimum.
func IsBefore(text, minimum string) bool { return Compare(Number(text), minimum) < 0 }

// IsKnownBefore is like IsBefore, but takes a version without a number to be recent.
func IsKnownBefore(text, minimum string) bool { return Number(text) != "" && IsBefore(text, minimum) }

func parse(text string) *version.Version {
	// Without dots, a pre-release is compared as one word. "~git1.a.dirty" then comes after "~git1.a", as in dpkg.
	if match := pattern.FindStringSubmatch(text); match != nil {
		if parsed, err := version.NewVersion(match[1] + strings.ReplaceAll(match[2], ".", "-")); err == nil {
			return parsed
		}
	}

	return version.Must(version.NewVersion("0"))
}
