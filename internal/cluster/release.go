package cluster

import (
	"cmp"
	"regexp"

	"github.com/docker/libnetwork/internal/util/release"
)

// A test checks that these equal the programs' version numbers.
const (
	// Release is the release that this host announces.
	Release = "0.12.0"
	// Previous is the oldest release with which this one shares a cluster. Stored data of any release opens.
	Previous = "0.11.0"
)

// UpgradeAdvice says how to upgrade a host that is too old for this release.
const UpgradeAdvice = "upgrade it to " + Previous + " first, or upgrade all hosts together: " +
	"back up the cluster, stop dnet.socket and dnet.service on all hosts, install the new version on all, " +
	"and start both units again (after 0.5.0 or earlier, reboot instead)"

var plainRelease = regexp.MustCompile(`^\d{1,4}\.\d{1,4}\.\d{1,4}$`)

// AnnouncedRelease returns the release in the host's record, or "" if that is no plain version number.
func (h Host) AnnouncedRelease() string { return plainRelease.FindString(h.Release) }

// IsTooOld reports whether the host's record was written by a release before Previous. It is false if the host has no
// valid record.
func (h Host) IsTooOld() bool {
	hasRecord := h.Reads > 0 || len(h.Keys) > 0
	return hasRecord && release.IsBefore(h.AnnouncedRelease(), Previous)
}

// DescribeRelease names the release of a host that is too old, for a message.
func (h Host) DescribeRelease() string {
	return "dnet " + cmp.Or(h.AnnouncedRelease(), "0.5.0 or earlier")
}
