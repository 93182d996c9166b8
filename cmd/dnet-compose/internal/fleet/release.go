package fleet

import (
	"errors"
	"fmt"

	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/release"
)

// errTooOld marks the error of a host whose dnet is older than the previous release. Such a host ends the command, whereas
// many commands continue without a host that is down.
var errTooOld = errors.New("this command needs " + version.Previous + " or later")

// checkRelease refuses a host whose daemon reports a version before the previous release. The version is empty if the daemon
// is down. A development build counts as its release.
func checkRelease(host, reported string) error {
	if reported == "" || !release.IsBefore(reported, version.Previous) {
		return nil
	}

	return newTooOldError(host + " runs dnet " + reported)
}

// newTooOldError adds the way to upgrade to a finding about a host.
func newTooOldError(finding string) error {
	return cnm.E("", cnm.Unsupported, fmt.Errorf("%s, and %w; %s", finding, errTooOld, cluster.UpgradeAdvice))
}

// newNoAgentError returns the error for a host whose dnet rejects the command that starts the agent.
func newNoAgentError(host string, cause error) error {
	return newTooOldError(fmt.Sprintf("%s runs a version of dnet without the agent (%v)", host, cause))
}
