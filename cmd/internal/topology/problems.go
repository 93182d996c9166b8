package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Problem describes a fault in the cluster that needs an operator's attention.
type Problem struct {
	// Level is httpapi.LevelError or httpapi.LevelWarning.
	Level string `json:"level"`
	// Title names what has failed.
	Title string `json:"title"`
	// Detail describes the consequences.
	Detail string `json:"detail"`
	// Command suggests a command to run next, if there is one.
	Command string `json:"command,omitempty"`
}

// problems returns the cluster's current problems. Errors come before warnings, and causes before their effects. The
// "unlisted" parameter is the error from listing the cluster's hosts. If it is not nil, it is included as a problem.
func (o *Overview) problems(health httpapi.Health, unlisted error) []Problem {
	out := []Problem{}
	if unlisted != nil {
		out = append(out, Problem{httpapi.LevelError, "The cluster's hosts cannot be listed", unlisted.Error(), "dnet doctor"})
	} else if o.LastView {
		out = append(out, Problem{httpapi.LevelError, "No quorum", "This host cannot reach the cluster store, so networks, services and policies cannot change. " +
			"This is its last view.", "dnet doctor"})
	}
	if down := o.hostsIn(StateDown); len(down) > 0 {
		out = append(out, Problem{httpapi.LevelError, o.subject(down, "is down", "are down"), o.impact(down), "dnet cluster top"})
	}
	if cut := o.hostsIn(StateUnreachable); len(cut) > 0 {
		detail := "Heartbeats still arrive, so a firewall or a route is blocking the tunnel. " + o.impact(cut)
		out = append(out, Problem{httpapi.LevelError, o.subject(cut, "is unreachable", "are unreachable"), detail, "dnet doctor"})
	}
	if silent := o.hostsIn(StateSilent); len(silent) > 0 {
		out = append(out, Problem{
			httpapi.LevelWarning, o.subject(silent, "sends no heartbeats", "send no heartbeats"),
			"The host is off, or its daemon is stopped or cut off from the cluster store. Its containers may still run.", "dnet cluster ls",
		})
	}
	for _, text := range health.Problems {
		out = append(out, Problem{httpapi.LevelError, "The daemon on " + cmp.Or(o.Hosts[0].Name, "this host") + " is unhealthy", text, "dnet doctor"})
	}
	for _, s := range o.Services {
		if p, has := serviceProblem(s); has {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b Problem) int { return cmp.Compare(a.Level, b.Level) }) // errors first: "error" sorts before "warning"
	return out
}

func (o *Overview) hostsIn(state string) []Host {
	return slices.DeleteFunc(slices.Clone(o.Hosts), func(h Host) bool { return h.State != state })
}

// subject returns a problem's title that names the affected hosts, such as "rack1 is down". The parameters "one" and
// "many" are the singular and plural verb phrases, such as "is down" and "are down".
func (o *Overview) subject(hosts []Host, one, many string) string {
	if len(hosts) == 1 {
		return hosts[0].Name + " " + one
	}
	var names []string
	for _, h := range hosts {
		names = append(names, h.Name)
	}
	return fmt.Sprintf("%d of %d hosts %s: %s", len(hosts), len(o.Hosts), many, some(names))
}

// impact describes how hosts that answer no probes affect containers and services.
func (o *Overview) impact(down []Host) string {
	containers := make(map[[2]string]bool)
	for _, h := range down {
		for _, n := range h.Networks {
			for _, c := range n.Containers {
				if c.ID != "" {
					containers[[2]string{h.Name, c.ID}] = true
				}
			}
		}
	}
	out := "No answer to probes from " + o.Hosts[0].Name + "."
	if len(down) > 1 && len(down) == len(o.Hosts)-1 {
		out += " It reaches no other host, so the fault may be its own."
	}
	if len(containers) == 1 {
		out += " 1 container is unreachable."
	} else if len(containers) > 1 {
		out += fmt.Sprintf(" %d containers are unreachable.", len(containers))
	}
	var reduced []string
	for _, s := range o.Services {
		if slices.ContainsFunc(s.Members, Member.lost) && s.ready() > 0 {
			reduced = append(reduced, fmt.Sprintf("%s.%s %d of %d", s.Name, s.Network, s.ready(), len(s.Members)))
		}
	}
	if len(reduced) > 0 {
		out += " Backends left: " + some(reduced) + "."
	}
	// A member behind a blocked tunnel still works. Without quorum, no heartbeat tells a blocked tunnel from a dead host.
	if lost := countEtcd(down); lost > 0 && down[0].State == StateDown && !o.LastView {
		out += fmt.Sprintf(" etcd members down: %d of %d.", lost, countEtcd(o.Hosts))
	}
	return out
}

// lost reports whether the backend's host answers no probes.
func (m Member) lost() bool { return m.Reason == hostDown || m.Reason == hostUnreachable }

func countEtcd(hosts []Host) (members int) {
	for _, h := range hosts {
		if h.Etcd {
			members++
		}
	}
	return members
}

func (s Service) ready() (members int) {
	for _, m := range s.Members {
		if m.State == httpapi.MemberReady {
			members++
		}
	}
	return members
}

// serviceProblem returns a service's problem, and reports whether it has one. The problem's level is "error" if the
// service has backends but none is ready. The level is "warning" if some are ready, but a backend is failing although
// its host is up.
func serviceProblem(s Service) (p Problem, has bool) {
	name, none := s.Name+"."+s.Network, s.ready() == 0
	var reasons []string
	for _, m := range s.Members {
		if none || (m.State == httpapi.MemberFailing && !m.lost()) {
			reasons = append(reasons, fmt.Sprintf("%s (%s)", m.Name, cmp.Or(m.Reason, m.State)))
		}
	}
	p = Problem{httpapi.LevelError, "Service " + name + " has no ready backend", some(reasons), shellcmd.Line("dnet service inspect", name)}
	if !none {
		p.Level, p.Title = httpapi.LevelWarning, fmt.Sprintf("Service %s has %d of %d backends ready", name, s.ready(), len(s.Members))
	}
	return p, len(reasons) > 0
}

// some joins the first few items with commas, and appends "and N more" if there are others.
func some(items []string) string {
	const most = 5
	if len(items) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:most], ", "), len(items)-most)
	}
	return strings.Join(items, ", ")
}
