package survey

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// HasNameOrAddress reports whether word is the address or the name of a cluster host. Either name may omit the domain.
func HasNameOrAddress(member httpapi.Host, word string) bool {
	short := func(name string) string {
		first, _, _ := strings.Cut(name, ".")
		return first
	}
	return word == member.Address.String() || strings.EqualFold(word, member.Name) ||
		strings.EqualFold(word, short(member.Name)) || strings.EqualFold(short(word), member.Name)
}

// UnlistedHostsToSurvey returns the cluster hosts that are not listed in compose.hosts, but should be surveyed because
// they may hold parts of the project.
func (s Survey) UnlistedHostsToSurvey(p *project.Project, without []string) []httpapi.Host {
	return lists.Filter(s.UnsurveyedMembers(), func(member httpapi.Host) bool {
		isListed := s.hasLineFor(p, member)
		isExcused := IsNamedIn(member, without)
		return !isListed && !isExcused && mayAcceptLogin(member) && s.mayHoldProject(p, member)
	})
}

// UnsurveyedMembers returns the other hosts of the cluster that have reported no facts.
func (s Survey) UnsurveyedMembers() []httpapi.Host {
	return lists.Filter(s.Cluster.Hosts, func(member httpapi.Host) bool {
		return !member.Self && !slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return h.ID == member.ID })
	})
}

// hasLineFor reports whether compose.hosts lists an unsurveyed member of the cluster.
func (s Survey) hasLineFor(p *project.Project, member httpapi.Host) bool {
	return slices.ContainsFunc(p.Hosts, func(line project.Host) bool {
		// A line whose host has answered stands for another member, even if the address or short name matches.
		hasAnswered := s.FindHost(line.Name) != nil
		return line.Name == member.Name || (!hasAnswered && HasNameOrAddress(member, line.NameOrAddress()))
	})
}

// ListListedIDs returns the IDs of the cluster's hosts that compose.hosts lists, in order, whether or not they have answered.
func (s Survey) ListListedIDs(p *project.Project) []string {
	ids := lists.Map(s.ListedHosts(), func(h *Facts) string { return h.ID })

	for _, member := range s.Cluster.Hosts {
		// Only the record knows where an SSH alias leads that does not answer.
		isRecorded := s.Record != nil && s.Record.Outline != nil && slices.ContainsFunc(p.Hosts, func(line project.Host) bool {
			return s.FindHost(line.Name) == nil && s.Record.Outline.Members[line.Name].ID == member.ID
		})
		if s.FindByID(member.ID) == nil && (isRecorded || s.hasLineFor(p, member)) {
			ids = append(ids, member.ID)
		}
	}

	return lists.SortUnique(lists.Filter(ids, func(id string) bool { return id != "" }))
}

// IsNamedIn reports whether one of the words is a cluster host's name or address.
func IsNamedIn(member httpapi.Host, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return HasNameOrAddress(member, word) })
}

// mayAcceptLogin reports whether to try an SSH login at a cluster host. The host must not be known to be down. It has
// chosen its name itself, so a name with a user or a port is not used.
func mayAcceptLogin(member httpapi.Host) bool {
	// A host that fails the probes is still running if its daemon sends heartbeats.
	isDown := member.Status == httpapi.HostDown && member.Daemon == httpapi.DaemonSilent

	login, err := sshlogin.Parse(member.Name)
	isPlainHostName := err == nil && login.Host == member.Name

	return !isDown && isPlainHostName
}

// mayHoldProject reports whether an unsurveyed cluster host may have containers, data or an external network of the
// project.
func (s Survey) mayHoldProject(p *project.Project, member httpapi.Host) bool {
	isRunning := map[string]bool{}
	for _, h := range s.Hosts {
		for _, c := range h.Containers {
			if c.State == "running" {
				isRunning[c.Service(p.Name)] = true
			}
		}
	}

	for name, service := range p.Model.Services {
		if service.GetScale() > 0 && !isRunning[name] {
			return true // the service might start afresh, away from its data
		}
	}
	for key, n := range p.Model.Networks {
		mustSpanHosts := bool(n.External) && !p.HasNetworkOption(key, project.OptLocal)
		if mustSpanHosts && len(p.HostsOnNetwork(key)) > 0 {
			return true // the host might have a bridge of that name
		}
	}

	return slices.ContainsFunc(s.Cluster.Endpoints, func(e httpapi.Endpoint) bool {
		return e.HostID == member.ID && slices.Contains(p.OwnNetworks(), e.Network)
	})
}

// UnreachableError describes a host that does not answer.
func UnreachableError(host string, cause error) error {
	if errors.As(cause, &SilentDockerError{}) {
		host = "Docker on " + host
	}

	return cnm.E("", cnm.Unavailable, fmt.Errorf("%s does not answer: %w", host, cause))
}

// SilentDockerError is the error of a host that has accepted the login, but whose Docker hangs.
type SilentDockerError struct{ Cause error }

func (e SilentDockerError) Error() string { return e.Cause.Error() }

func (e SilentDockerError) Unwrap() error { return e.Cause }
