package target

import (
	"os"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"
)

// nameVariable has a project's name, a colon, and the path of the compose.hosts for which that name counts. Unlike
// COMPOSE_PROJECT_NAME, it replaces the line "project: name", and leaves the other projects that a script visits alone.
const nameVariable = "DNET_COMPOSE_SELECTED"

// PassOn returns an environment in which a script's commands select the same project and target without any flag.
func (s Selection) PassOn(environment []string, name string) []string {
	environment = slices.DeleteFunc(slices.Clone(environment), func(variable string) bool {
		value, isName := strings.CutPrefix(variable, consts.ComposeProjectName+"=")
		return isName && value != name
	})

	if s.Target != "" {
		environment = append(environment, Variable+"="+s.Target)
	}
	if !s.HasFile { // the project has come from a host's record
		return append(environment, consts.ComposeProjectName+"="+name)
	}

	return append(environment, nameVariable+"="+name+":"+s.Path)
}

// findInheritedName returns the name that PassOn has given the project of a compose.hosts, or "".
func findInheritedName(path string) string {
	if name, file, _ := strings.Cut(os.Getenv(nameVariable), ":"); isSameFile(file, path) {
		return name
	}

	return ""
}
