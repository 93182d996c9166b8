package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// The release that a rollback leads to, and the format that its hosts announce.
const (
	previous       = "0.5.0"
	previousFormat = 6
)

// affinityLabel is the only service label that the previous release does not know.
const affinityLabel = "dnet.service.session-affinity"

// Host is what CheckRollback examines.
type Host struct {
	Engine engine.Inside
	// Settings reads the configuration as the next daemon would, and returns the path of its file.
	Settings func() (*configfile.File, string, error)
	// Labelled returns the names of the runtimes' containers that have a label, including stopped ones.
	Labelled func(key string) ([]string, error)
	// EtcdCopies is the number of copies of etcd data that the host has set aside.
	EtcdCopies int
}

// report collects the findings, each once.
type report map[httpapi.Finding]bool

func (r report) add(level, fix, format string, values ...any) {
	r[httpapi.Finding{Check: "rollback", Level: level, Message: fmt.Sprintf(format, values...), Fix: fix}] = true
}

// CheckRollback lists what stands in the way of installing the previous release on this host. An error is something that
// that release refuses, or that could not be checked. A warning is something that it does without.
func CheckRollback(h Host) []httpapi.Finding {
	r := make(report)
	r.settings(h.Settings())
	r.labels(h.Labelled(affinityLabel))
	// The previous release also drops the messages about changed services that wait for quorum.
	if shared := h.Engine.Shared; shared != nil && (!shared.Synced() || shared.Failing()) {
		r.add(httpapi.LevelError, "restore quorum first; see dnet doctor", "not checked: the cluster's current services, because its store does not answer")
	}
	v := h.Engine.View()
	for _, n := range v.Networks() {
		r.network(n)
		for _, ep := range v.EndpointsOf(n.ID) {
			name := ep.Name
			if sb := v.Sandbox(ep.SandboxID); sb != nil {
				name = sb.Called()
			}
			r.service(n, name, ep.IngressPorts, ep.ServiceOptions)
			r.endpointOptions(n, name, ep)
		}
		for _, ep := range h.Engine.Elsewhere(n.ID) {
			r.service(n, cmp.Or(ep.Container, ep.Name), ep.IngressPorts, ep.ServiceOptions)
		}
	}
	if h.EtcdCopies > 0 {
		r.add(httpapi.LevelWarning, "see what they hold first: dnet doctor", "this host has copies of etcd data, which %s neither reports nor restores", previous)
	}
	if len(r) == 0 {
		r.add(httpapi.LevelOK, "", "no setting or record stands in the way of %s", previous)
	}
	r.add(httpapi.LevelInfo, "", `not checked: %s also refuses "static" IPAM in CNI lists, and the options "holder" and "ip" of stopped containers`, previous)
	order := []string{httpapi.LevelError, httpapi.LevelWarning, httpapi.LevelOK, httpapi.LevelInfo}
	return slices.SortedFunc(maps.Keys(r), func(a, b httpapi.Finding) int {
		return cmp.Or(slices.Index(order, a.Level)-slices.Index(order, b.Level), cmp.Compare(a.Message, b.Message))
	})
}

func (r report) settings(f *configfile.File, path string, err error) {
	switch {
	case err != nil:
		r.add(httpapi.LevelError, "correct the file", "not checked: the configuration: %v", err)
	case f.Dnet.DockerAPI != "":
		r.add(httpapi.LevelError, "delete its line; proxies that read that API then need another source",
			`%s has the setting "dockerapi", with which %s does not start, whatever its value`, path, previous)
	}
}

func (r report) labels(containers []string, err error) {
	if err != nil {
		r.add(httpapi.LevelError, "start the runtime's API", "not checked: the labels of containers: %v", err)
	}
	for _, name := range containers {
		r.add(httpapi.LevelError, "recreate it without the label", "container %q has the label %q, for which %s takes it out of its service", name, affinityLabel, previous)
	}
}

func (r report) require(subject string, all []cnm.Requirement) {
	for _, needed := range all {
		if needed.Format > previousFormat {
			r.add(httpapi.LevelError, "remove it from the service or network, and from the labels and files that ask for it",
				"%s has %s, which %s does not support", subject, needed.Option, previous)
		}
	}
}

func (r report) network(n *cnm.Network) {
	r.require(fmt.Sprintf("network %q", n.Name), n.Requirements())
	if n.OneInterface() {
		r.add(httpapi.LevelWarning, "restart its Docker containers after the rollback, or their routes may keep today's MTU",
			"network %q has %s, with which %s has only the overlay's MTU to the outside", n.Name, cnm.OptOneInterface, previous)
	}
}

// service examines a service, or a backend that publishes the ports of one.
func (r report) service(n *cnm.Network, name string, ports []cnm.PortBinding, options cnm.ServiceOptions) {
	subject := fmt.Sprintf("%q on network %q", name, n.Name)
	r.require(subject, append(cnm.PortRequirements(ports), cnm.ServiceRequirements(options)...))
	if options.Affinity {
		r.add(httpapi.LevelWarning, "", "service %s has session affinity, which beside a host of %s holds at its VIP, but not at published ports", subject, previous)
	}
}

func (r report) endpointOptions(n *cnm.Network, name string, ep *cnm.Endpoint) {
	if ep.Labels[cnm.LabelHolder] == "" { // both options set it
		return
	}
	r.add(httpapi.LevelError, "recreate it without the option; dnet compose writes it into the project's override file",
		`container %q has the option "holder" or "ip" on network %q, with which %s does not start it again`, name, n.Name, previous)
}
