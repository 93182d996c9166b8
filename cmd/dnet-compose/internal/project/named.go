package project

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

const (
	// OptNamed is a service's option in compose.hosts. It gives each replica the lasting name SERVICE-HOST, as its host
	// name and in DNS. The name resolves whatever the replica's health, so that members of a cluster find each other.
	OptNamed = "named"
	// maxLabel is the maximum length of a DNS label (RFC 1035 section 2.3.4).
	maxLabel = 63
)

// notInReplicaName matches the characters that become hyphens in a replica's name.
var notInReplicaName = regexp.MustCompile(`[^a-z0-9_-]`)

// LastingName returns the name that OptNamed gives a replica. It omits the user and the port of the host's login.
func (r Replica) LastingName() string {
	login, _ := sshlogin.Parse(r.Host) // parseHost has checked it
	return notInReplicaName.ReplaceAllString(strings.ToLower(r.Service+"-"+login.Host), "-")
}

// checkNamed returns an error for each service with OptNamed whose replicas cannot have names of their own.
func (p *Project) checkNamed() (problems []error) {
	owners := map[string]string{} // what each name stands for
	for name := range p.Services {
		owners[strings.ToLower(name)] = fmt.Sprintf("service %q", name)
	}

	checked := map[string]bool{}
	for _, o := range p.serviceOptions {
		if o.option != OptNamed || checked[o.key] {
			continue
		}
		checked[o.key] = true

		if obstacle := p.findNamedObstacle(o.key); obstacle != "" {
			problems = append(problems, lineError(p.FileName(), o.line, "service %q cannot use the option named, because it has %s", o.key, obstacle))
			continue
		}

		for _, host := range p.HostsByService[o.key] {
			name := Replica{Host: host, Service: o.key}.LastingName()
			const advice = "give the host another name, as in NAME=ssh://HOST"

			switch {
			case len(name) > maxLabel:
				problems = append(problems, lineError(p.FileName(), o.line, "the name %s has more than %d characters; %s", name, maxLabel, advice))
			case owners[name] != "":
				problems = append(problems, lineError(p.FileName(), o.line, "%s has the name %s too; %s", owners[name], name, advice))
			}
			owners[name] = fmt.Sprintf("the replica of %q on %s", o.key, host)
		}
	}
	return problems
}

// findNamedObstacle returns the setting of a service that conflicts with OptNamed, or "".
func (p *Project) findNamedObstacle(service string) string {
	switch s := p.Services[service]; {
	case s.Hostname != "":
		return "a hostname"
	case s.NetworkMode != "":
		return "a network_mode"
	case s.Uts != "":
		return "the key uts"
	case p.AsksStartFirst(s) && p.ExplainStopFirst(s, p.DeclaredOverlays) == "":
		return "start-first, with which two containers would share a name"
	}
	return ""
}
