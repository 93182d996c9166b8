package plan

import (
	"fmt"
	"reflect"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Dependency is a condition of depends_on that Compose cannot see, because its service was started by an earlier step.
type Dependency struct {
	// Dependent waits for the containers of Service on Hosts.
	Dependent, Service string
	Hosts              []string
	// Condition is service_healthy or service_completed_successfully.
	Condition string
	// Required is false if a failure is only a warning.
	Required bool
}

// Equal reports whether two dependencies are the same.
func (d Dependency) Equal(other Dependency) bool { return reflect.DeepEqual(d, other) }

// Judge says whether a container meets the condition, has failed to, or may still meet it. The phrase is for messages.
func (d Dependency) Judge(state survey.State) (readiness.Progress, string) {
	wantsExit := d.Condition == types.ServiceConditionCompletedSuccessfully

	switch {
	case state.Status == "exited" && wantsExit && state.ExitCode == 0:
		return readiness.Done, "has completed"
	case state.Status == "exited":
		return readiness.Failed, fmt.Sprintf("has exited with code %d", state.ExitCode)
	case wantsExit && state.Status == "running":
		return readiness.Working, "has not completed"
	case wantsExit:
		return readiness.Stalled, "is " + state.Status
	case state.Health.Status == "":
		return readiness.Failed, "has no health check"
	case state.Health.Status == "starting":
		return readiness.Working, "has not passed its health check"
	case state.Health.Status == "healthy":
		return readiness.Done, "is healthy"
	default:
		return readiness.Failed, "is " + state.Health.Status
	}
}
