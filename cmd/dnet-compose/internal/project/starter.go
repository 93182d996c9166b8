package project

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// Starter returns the text of a first compose.hosts for the user to edit. It lists the hosts without services, so
// everything stays on the first one. Its comments name the services that look stateless. Without hosts, the file is
// for a machine outside the cluster.
func Starter(project *types.Project, hosts []string) string {
	var stateless []string
	for _, name := range lists.SortedKeys(project.Services) {
		if s := project.Services[name]; len(s.Ports) > 0 && !slices.ContainsFunc(s.Volumes, HoldsData) {
			stateless = append(stateless, name)
		}
	}

	lines := []string{
		"# Each line is a host and its services. The first host also runs whatever no line names.",
		"# Services: " + lists.Join(lists.SortedKeys(project.AllServices())),
	}
	if len(stateless) > 0 {
		lines = append(lines, "# With ports, and without a writable volume in the file: "+lists.Join(stateless))
	}

	if len(hosts) == 0 {
		lines = append(lines, "# Add each server's SSH login, such as root@192.0.2.1, on a line of its own.",
			DirectoryLine(project.Name))
	}
	for _, host := range hosts {
		if !hostName.MatchString(host) { // the name comes from that host, so an odd one is quoted and commented out
			host = fmt.Sprintf("# %q", host)
		}
		lines = append(lines, host)
	}
	return strings.Join(lines, "\n") + "\n"
}
