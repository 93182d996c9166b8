package planner

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file checks services that log to a collector of their own project. Docker resolves no service names for a logging
// driver, so such a service names the collector's published port on 127.0.0.1, which only some hosts may have.

// logTarget is a port on loopback to which Docker sends a container's log.
type logTarget struct {
	project.HostPort
	// isNeededAtStart is true if Docker starts no container while the port is closed.
	isNeededAtStart bool
}

// findLogTarget returns the port on loopback to which a service logs, if it has one.
func findLogTarget(logging *types.LoggingConfig) (target logTarget, found bool) {
	if logging == nil {
		return target, false
	}

	// A driver's address is in the option DRIVER-address or DRIVER-url. A plugin may be installed under any name.
	var address string
	for _, key := range lists.SortedKeys(logging.Options) {
		if strings.HasSuffix(key, "-address") || strings.HasSuffix(key, "-url") {
			address = logging.Options[key]
		}
	}
	if logging.Driver == "fluentd" && !strings.Contains(address, "://") { // both the scheme and the address are optional
		address = "tcp://" + address
	}

	parsed, err := url.Parse(address)
	if err != nil || parsed.Scheme == "" || strings.HasPrefix(parsed.Scheme, "unix") {
		return target, false
	}

	target.Address = cmp.Or(parsed.Hostname(), "localhost")
	if target.Address == "localhost" {
		target.Address = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(target.Address)
	if err != nil || (!ip.IsLoopback() && !ip.IsUnspecified()) {
		return target, false
	}

	defaultPorts := map[string]string{"syslog": "514", "fluentd": "24224", "http": "80", "https": "443"}
	target.Port, _ = strconv.Atoi(cmp.Or(parsed.Port(), defaultPorts[logging.Driver], defaultPorts[parsed.Scheme]))

	target.Protocol = "tcp"
	if parsed.Scheme == "udp" {
		target.Protocol = "udp"
	}

	isAsync, _ := strconv.ParseBool(logging.Options["fluentd-async"])
	connectsAtStart := slices.Contains([]string{"syslog", "fluentd", "gelf", "splunk"}, logging.Driver) && !isAsync
	target.isNeededAtStart = connectsAtStart && target.Protocol == "tcp"

	return target, target.Port > 0
}

// checkLogPorts refuses to start a service on a host that lacks the project's port to which it logs. If the service
// already runs there, it only warns, unless the planned steps would stop it for good.
func (p *planner) checkLogPorts() {
	for _, name := range p.project.All() {
		target, found := findLogTarget(p.project.Services[name].Logging)
		if !found {
			continue
		}

		collectors := lists.Filter(p.project.All(), func(other string) bool {
			return slices.ContainsFunc(p.project.FixedPorts(other), target.Overlaps)
		})
		isInCommand := slices.Contains(p.Services, name)
		if len(collectors) == 0 || (!isInCommand && len(lists.Intersect(collectors, p.Services)) == 0) {
			continue
		}

		for _, h := range p.reachableHostsOf(name) {
			runs := slices.ContainsFunc(h.ContainersOf(p.project, name), survey.Container.Running)
			starts := isInCommand && p.ScaleOf(p.project.Services[name]) > 0
			if (!runs && !starts) || p.hasLogPort(h, target, collectors) {
				continue
			}

			keepsRunning := runs && (!target.isNeededAtStart || !p.mayStop(project.Replica{Host: h.Name, Service: name}))
			p.WarnOrRefuse(keepsRunning, "service %q logs to port %d/%s on loopback, which service %q does not publish on %s; "+
				"add %s to that host's line in %s",
				name, target.Port, target.Protocol, collectors[0], h.Name, collectors[0], p.project.FileName())
		}
	}
}

// hasLogPort reports whether a host will have a port: from one of the services that publish it, or from a program
// outside the project.
func (p *planner) hasLogPort(h *survey.Facts, target logTarget, collectors []string) bool {
	return p.describeForeignHolder(h, target.HostPort) != "" || slices.ContainsFunc(collectors, func(name string) bool {
		isPublishedByDocker := slices.ContainsFunc(p.overrides.DockerPorts(name), target.Overlaps)
		return p.project.IsPlacedOn(h.Name, name) || (!isPublishedByDocker && p.overrides.PublishesEverywhere(name))
	})
}

// mayStop reports whether a planned step may stop a container of a replica.
func (p *planner) mayStop(replica project.Replica) bool {
	return slices.ContainsFunc(p.Actions, func(action plan.Action) bool {
		step, isStart := action.(plan.Start)
		return isStart && step.Host == replica.Host && plan.MayDisturb([]plan.Action{step}, replica.Service)
	})
}
