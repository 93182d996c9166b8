package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// The release to which a rollback returns, and the format number that its hosts announce.
const (
	previous       = "0.9.0"
	previousFormat = 8
)

// Host is what CheckRollback examines.
type Host struct {
	Engine engine.Inside
	// Settings reads the configuration as the next daemon would, and returns the path of its file.
	Settings func() (*configfile.File, string, error)
	// ComposeScripts are the paths of the scripts that "dnet setup compose" has installed for all users.
	ComposeScripts []string
}

// report is a set of findings, so that duplicates are reported only once.
type report map[httpapi.Finding]bool

func (r report) add(level, fix, format string, values ...any) {
	r[httpapi.Finding{Check: "rollback", Level: level, Message: fmt.Sprintf(format, values...), Fix: fix}] = true
}

// CheckRollback lists the problems with downgrading this host to the previous release. It reports an error for something
// that the previous release would refuse, or that could not be checked.
func CheckRollback(h Host) []httpapi.Finding {
	findings := make(report)
	if _, _, err := h.Settings(); err != nil {
		findings.add(httpapi.LevelError, "correct the file", "not checked: the configuration: %v", err)
	}

	if shared := h.Engine.Shared; shared != nil && (!shared.Synced() || shared.Failing()) {
		findings.add(httpapi.LevelError, "restore quorum first; see dnet doctor",
			"not checked: the cluster's current services, because its store does not answer")
	}

	if len(h.ComposeScripts) > 0 {
		findings[setup.WarnOfRollback(h.ComposeScripts, "sudo dnet setup compose --undo")] = true
	}

	v := h.Engine.View()
	for _, n := range v.Networks() {
		findings.checkNetwork(h.Engine, v, n)
	}

	if len(findings) == 0 {
		findings.add(httpapi.LevelOK, "", "no setting or record stands in the way of %s", previous)
	}
	return slices.SortedFunc(maps.Keys(findings), func(a, b httpapi.Finding) int {
		return cmp.Compare(a.Message, b.Message)
	})
}

// checkNetwork adds an error for each feature that the previous release lacks, and that a network or its endpoints on
// any host use.
func (r report) checkNetwork(e engine.Inside, v *cnm.View, n *cnm.Network) {
	r.checkRequirements(fmt.Sprintf("network %q", n.Name), n.Requirements())

	for _, one := range v.Names(n.ID) {
		if names := cnm.SupersededNames(&one); len(names) > 0 {
			r.add(httpapi.LevelError, "run dnet compose up in its project, which removes the container",
				"a container runs on a superseded copy of its data, and %s would give it the names %q", previous, names)
		}
	}

	for _, ep := range v.EndpointsOf(n.ID) {
		name := ep.Name
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			name = sb.Called()
		}
		r.checkService(n, name, ep.IngressPorts, ep.ServiceOptions)
	}
	for _, ep := range e.Elsewhere(n.ID) { // the other hosts' endpoints
		r.checkService(n, cmp.Or(cnm.RemoteName(ep), ep.Container, ep.Name), ep.IngressPorts, ep.ServiceOptions)
	}
}

// checkRequirements adds an error for each option that needs a newer record format than the previous release's.
func (r report) checkRequirements(subject string, all []cnm.Requirement) {
	for _, needed := range all {
		if needed.Format > previousFormat {
			r.add(httpapi.LevelError, "remove it from the service or network, and from the labels and files that ask for it",
				"%s has %s, which %s does not support", subject, needed.Option, previous)
		}
	}
}

// checkService checks a service, or a backend that publishes a service's ports.
func (r report) checkService(n *cnm.Network, name string, ports []cnm.PortBinding, options cnm.ServiceOptions) {
	subject := fmt.Sprintf("%q on network %q", name, n.Name)
	r.checkRequirements(subject, append(cnm.PortRequirements(ports), cnm.ServiceRequirements(options)...))
}
