package compose

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
)

// callForConfig returns the call of "docker compose config" for some services. That verb reads the env_file of every
// service, and "up SERVICE" does not, so the call hides the missing files of the other services.
func (r *Runner) callForConfig(flags, services []string) fleet.DockerCall {
	isMissing := func(file types.EnvFile) bool {
		_, err := os.Stat(file.Path)
		return err != nil
	}

	var resets []string
	for name, s := range r.files.Services {
		if !slices.Contains(services, name) && slices.ContainsFunc(s.EnvFiles, isMissing) {
			resets = append(resets, fmt.Sprintf("%q: {env_file: !reset null}", name))
		}
	}
	if len(resets) == 0 {
		return fleet.DockerCall{Args: r.BuildArguments(NoOverride, "config", flags, services)}
	}

	return fleet.DockerCall{
		Args:  r.BuildArguments(overrideFromStdin, "config", flags, services),
		Stdin: strings.NewReader("services: {" + strings.Join(resets, ", ") + "}"),
	}
}
