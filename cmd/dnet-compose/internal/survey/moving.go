package survey

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
)

// PlaceholderHash is the checksum of the settings of a container that only passes anonymous volumes on to Compose.
const PlaceholderHash = "dnet-placeholder"

// movingSuffix matches the end of the name of a container that MoveData has stopped. It has the restart policy and the
// retry count, which Docker has had to forget.
var movingSuffix = regexp.MustCompile(`-moving-(no|always|unless-stopped|on-failure)-(\d+)$`)

// AnonymousName matches the name that Docker gives an anonymous volume.
var AnonymousName = regexp.MustCompile(`^[0-9a-f]{64}$`)

// IsPlaceholder reports whether a container only holds the anonymous volumes of an unfinished move.
func (c Container) IsPlaceholder() bool { return c.Hash() == PlaceholderHash }

// RestartPolicy is a container's restart policy, as in docker inspect.
type RestartPolicy = agent.RestartPolicy

// MovingName returns the name of a container while its restart policy is suspended.
func MovingName(name string, policy RestartPolicy) string {
	return fmt.Sprintf("%s-moving-%s-%d", name, cmp.Or(policy.Name, "no"), policy.MaximumRetryCount)
}

// ParseMovingName returns the policy in a result of MovingName, and whether the name is one.
func ParseMovingName(name string) (RestartPolicy, bool) {
	match := movingSuffix.FindStringSubmatch(name)
	if match == nil {
		return RestartPolicy{}, false
	}

	retries, _ := strconv.Atoi(match[2]) // it has only digits

	return RestartPolicy{Name: match[1], MaximumRetryCount: retries}, true
}

// TrimMovingName undoes MovingName.
func TrimMovingName(name string) string { return movingSuffix.ReplaceAllString(name, "") }
