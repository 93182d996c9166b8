package dropin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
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

	// notices say where the project has containers and live data. There is none if Docker Compose alone can do no harm.
	notices []versions.Notice
	// deployedFrom has the directories from which dnet compose has deployed a project of this name.
	deployedFrom []string
	// doubt says why this host may lack the notice of a deployed project, or is "".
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

// decide says who runs a verb for a project. Docker's Compose gets a verb that creates or removes containers only if no host
// has a container that dnet has deployed for the project, and no other host has its live data.
func decide(verb string, f facts) verdict {
	hasNoFiles := f.directory == ""
	isFromHere := slices.ContainsFunc(f.deployedFrom, func(directory string) bool {
		return directory == f.hostDirectory || isSamePath(directory, f.directory)
	})
	isInUse := len(f.notices) > 0 || f.isSessionProject

	var reason string
	switch {
	case f.hasHostsFile && (isFromHere || f.isSessionProject), hasNoFiles && isInUse:
		return verdict{toDnet: true}
	case f.isSessionProject:
		reason = fmt.Sprintf("%q has no %s, but project %s runs on several hosts", f.directory, project.FileName, f.name)
	case isInUse && isFromHere:
		reason = fmt.Sprintf("%q has no %s, but project %s %s", f.directory, project.FileName, f.name, describeUse(f.notices))
	case isInUse:
		reason = fmt.Sprintf("project %s was deployed with dnet, from %q and not from %q, and %s",
			f.name, f.notices[0].Directory, f.directory, describeUse(f.notices))
	case f.hasHostsFile && f.doubt != "":
		reason = fmt.Sprintf("cannot tell whether project %s was deployed from %q with dnet: %s", f.name, f.directory, f.doubt)
	default:
		return verdict{keepsSession: hasNoFiles || verb == "ls"}
	}

	if !needsCertainty(verb) {
		return verdict{warning: reason + "; this command acts on this host only"}
	}

	return verdict{refusal: reason + "\nDocker Compose alone could start a second copy of its services, without their data\n" + advise(f)}
}

// describeUse says what the notices have against Docker's Compose.
func describeUse(notices []versions.Notice) string {
	var uses []string
	if slices.ContainsFunc(notices, func(n versions.Notice) bool { return n.HasContainers }) {
		uses = append(uses, "still has containers that dnet has deployed")
	}
	if hosts := lists.SortUnique(lists.FlatMap(notices, func(n versions.Notice) []string { return n.DataHosts })); len(hosts) > 0 {
		uses = append(uses, "has its data on "+lists.Join(hosts))
	}

	return strings.Join(uses, ", and ")
}

// advise returns the lines of a refusal that say how to go on.
func advise(f facts) string {
	lines := []string{"to deploy from this directory, run dnet compose up in it once"}
	if !f.hasHostsFile {
		lines[0] = "to deploy from this directory, put the project's " + project.FileName + " into it, and run dnet compose up there once"
	}

	if len(f.notices) > 0 {
		lines = append(lines, "if the project is no longer needed, remove its containers from all hosts: "+
			"(cd / && "+lists.CommandLine("dnet", "compose", "--project-name="+f.name, "down")+")")
		lines = append(lines, "to have this host forget the project, and leave its data where it is, run: "+versions.ForgetCommand(f.name))
	}

	return strings.Join(append(lines, "to use Docker Compose for one command, set "+setup.ComposeBypass+"=1"), "\n")
}
