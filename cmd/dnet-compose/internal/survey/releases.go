package survey

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

var releaseNumber = regexp.MustCompile(`\d+(\.\d+)*`)

// parseRelease returns the numbers at the start of a version, without a build's suffix.
func parseRelease(version string) (out []int) {
	for part := range strings.SplitSeq(releaseNumber.FindString(version), ".") {
		number, _ := strconv.Atoi(part) // a version without a number is the oldest
		out = append(out, number)
	}
	return out
}

// IsVersionBefore reports whether a version is older than another. A build's suffix does not count.
func IsVersionBefore(version, other string) bool {
	return slices.Compare(parseRelease(version), parseRelease(other)) < 0
}

// IsSameRelease reports whether two versions are known to be of one release. Some builds report "dev" instead of a number.
func IsSameRelease(version, other string) bool {
	return releaseNumber.MatchString(version) && slices.Equal(parseRelease(version), parseRelease(other))
}

// CheckCompose returns an error if a version of Docker Compose is too old.
func CheckCompose(version string) error {
	if IsVersionBefore(version, minCompose) {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("this host has Docker Compose %q; install %s or later",
			version, minCompose))
	}
	return nil
}

// CannotWithdraw reports whether the host's dnet is known to be too old to withdraw a backend for a limited time.
func (h *Facts) CannotWithdraw() bool {
	return h.Version != "" && IsVersionBefore(h.Version, minWithdrawal)
}

// minCompose was current when Docker 28 appeared. The override needs the tag !override, and driver_opts for an
// endpoint.
const minCompose = "2.33"

// minWithdrawal is the first dnet in which the withdrawal of a backend ends by itself.
const minWithdrawal = "0.7"

// FiltersImages reports whether the host's dnet can leave layers out of an image's archive.
func (h *Facts) FiltersImages() bool {
	const firstRelease = "0.9"

	return !IsVersionBefore(h.Version, firstRelease)
}
