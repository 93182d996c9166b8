package dropin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/setup"
)

// facts is what is known of the project that a command selects.
type facts struct {
	// name is "" if the command selects no project. directory is "" if it has no Compose files.
	name, directory string
	hasHostsFile    bool
	// hostDirectory is the project's directory on the hosts if compose.hosts names one, so that any checkout may deploy.
	hostDirectory string
	// isSessionProject is true if the command runs under "dnet compose with" for a project of this name.
	isSessionProject bool

	// deployedFrom has the directories from which dnet compose has deployed a project of this name.
	deployedFrom []string
	// doubt says why dnet may have deployed the project although deployedFrom is empty. It is "" if it has not.
	doubt string
}

// verdict says who runs a command. If it neither goes to dnet nor is refused, it goes to Docker's Compose.
type verdict struct {
	toDnet           bool
	refusal, warning string
	// keepsSession lets Docker's Compose use the socket of "dnet compose with", which shows all hosts.
	keepsSession bool
}

// needsCertainty reports whether a verb may create containers, or removes containers that a refused up could not bring
// back. A verb that is not known to be harmless counts.
func needsCertainty(verb string) bool {
	return !slices.Contains([]string{
		"attach", "bridge", "build", "commit", "config", "convert", "cp", "events", "exec", "export", "images", "kill",
		"logs", "ls", "pause", "port", "ps", "publish", "pull", "push", "restart", "start", "stats", "stop", "top",
		"unpause", "volumes", "wait",
	}, verb)
}

// decide says who runs a verb for a project.
func decide(verb string, f facts) verdict {
	hasNoFiles := f.directory == ""
	isFromHere := slices.ContainsFunc(f.deployedFrom, func(directory string) bool {
		return directory == f.hostDirectory || isSamePath(directory, f.directory)
	})
	isKnown := len(f.deployedFrom) > 0 || f.isSessionProject

	var reason string
	switch {
	case f.hasHostsFile && (isFromHere || f.isSessionProject), hasNoFiles && isKnown:
		return verdict{toDnet: true}
	case f.isSessionProject:
		reason = fmt.Sprintf("%q has no %s, but project %s runs on several hosts", f.directory, project.FileName, f.name)
	case isKnown && !isFromHere:
		reason = fmt.Sprintf("project %s was deployed with dnet, from %q and not from %q",
			f.name, strings.Join(f.deployedFrom, ", "), f.directory)
	case f.hasHostsFile && f.doubt != "":
		reason = fmt.Sprintf("cannot tell whether project %s was deployed from %q with dnet: %s", f.name, f.directory, f.doubt)
	default:
		return verdict{keepsSession: hasNoFiles || verb == "ls"}
	}

	if !needsCertainty(verb) {
		return verdict{warning: reason + "; this command acts on this host only"}
	}

	return verdict{refusal: fmt.Sprintf("%s\nDocker Compose alone could start a second copy of its services, without their data\n"+
		"to deploy from this directory, run dnet compose up in it once; to use Docker Compose anyway, set %s=1",
		reason, setup.ComposeBypass)}
}
