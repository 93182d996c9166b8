package placement

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

const (
	// optNamed is a service's option in compose.hosts. It gives each replica the lasting name SERVICE-HOST, as its host
	// name and in DNS. The name resolves whatever the replica's health, so that members of a cluster find each other.
	optNamed = "named"
	// maxLabel is the maximum length of a DNS label (RFC 1035 section 2.3.4).
	maxLabel = 63
)

// notInReplicaName matches the characters that become hyphens in a replica's name.
var notInReplicaName = regexp.MustCompile(`[^a-z0-9_-]`)

// lastingName returns the name that optNamed gives a replica. It omits the user and the port of the host's login.
func (r Replica) lastingName() string {
	login, _ := sshlogin.Parse(r.Host) // parseHost has checked it
	return notInReplicaName.ReplaceAllString(strings.ToLower(r.Service+"-"+login.Host), "-")
}

// addReplicaName sets the host name in a replica's override, if its service has optNamed. Docker adds a container's
// host name to its DNS names on each network.
func (p *Placement) addReplicaName(out serviceOverride, r Replica) serviceOverride {
	if p.hasServiceOption(r.Service, optNamed) && !p.withholdsNames {
		out.Hostname = r.lastingName()
	}
	return out
}

// WithholdReplicaNames leaves the names of optNamed out of all later overrides. Call it before starting a one-off
// container, which would otherwise get some of the connections to the replica on its host.
func (p *Placement) WithholdReplicaNames() { p.withholdsNames = true }

// checkNamed returns an error for each service with optNamed whose replicas cannot have names of their own.
func (p *Placement) checkNamed() (problems []error) {
	owners := map[string]string{} // what each name stands for
	for name := range p.services {
		owners[strings.ToLower(name)] = fmt.Sprintf("service %q", name)
	}

	checked := map[string]bool{}
	for _, o := range p.serviceOptions {
		if o.option != optNamed || checked[o.key] {
			continue
		}
		checked[o.key] = true

		if obstacle := p.findNamedObstacle(o.key); obstacle != "" {
			problems = append(problems, lineError(o.line, "service %q cannot be named, because it has %s", o.key, obstacle))
			continue
		}

		for _, host := range p.hostsByService[o.key] {
			name := Replica{Host: host, Service: o.key}.lastingName()
			const advice = "give the host another name, as in NAME=ssh://HOST"

			switch {
			case len(name) > maxLabel:
				problems = append(problems, lineError(o.line, "the name %s has more than %d characters; %s", name, maxLabel, advice))
			case owners[name] != "":
				problems = append(problems, lineError(o.line, "%s has the name %s too; %s", owners[name], name, advice))
			}
			owners[name] = fmt.Sprintf("the replica of %q on %s", o.key, host)
		}
	}
	return problems
}

// findNamedObstacle returns the setting of a service that conflicts with optNamed, or "".
func (p *Placement) findNamedObstacle(service string) string {
	switch s := p.services[service]; {
	case s.Hostname != "":
		return "a hostname"
	case s.NetworkMode != "":
		return "a network_mode"
	case s.Uts != "":
		return "the key uts"
	case p.startsFirst(s):
		return "start-first, with which two containers would share a name"
	}
	return ""
}

// checkScaleOfNamed refuses several containers on a host for a service with optNamed, because they would share a name.
func (p *planner) checkScaleOfNamed() {
	for _, name := range p.Services {
		if p.hasServiceOption(name, optNamed) && p.scaleOf(name) > 1 {
			p.refuse("service %q is named, so it can have only one container on each host; remove its scale", name)
		}
	}
}
