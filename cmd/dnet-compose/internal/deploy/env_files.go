package deploy

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// callForConfig returns the call of "docker compose config" for some services. That verb reads the env_file of every
// service, and "up SERVICE" does not, so the call hides the missing files of the other services.
func (r *composeRunner) callForConfig(flags, services []string) dockerCall {
	isMissing := func(file types.EnvFile) bool {
		_, err := os.Stat(file.Path)
		return err != nil
	}

	var resets []string
	for name, s := range r.project.Services {
		if !slices.Contains(services, name) && slices.ContainsFunc(s.EnvFiles, isMissing) {
			resets = append(resets, fmt.Sprintf("%q: {env_file: !reset null}", name))
		}
	}
	if len(resets) == 0 {
		return dockerCall{args: r.buildArguments(noOverride, "config", flags, services)}
	}

	return dockerCall{
		args:  r.buildArguments(overrideFromStdin, "config", flags, services),
		stdin: strings.NewReader("services: {" + strings.Join(resets, ", ") + "}"),
	}
}
