package plan

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/httpapi"
)

// These actions decide what the project's names resolve to.
type (
	// ReserveServices keeps dnet services, and with them their VIPs, while they have no backends.
	ReserveServices struct{ Reservations []override.Reservation }
	// ReleaseServices ends the project's reservations of dnet services.
	ReleaseServices struct{ Services []httpapi.BalancedService }
	// UpdateNames changes the names of the project's services on a network; see [httpapi.NamesUpdate].
	UpdateNames struct {
		Network                      string
		Claim, Assign, Release, Drop []string
		Keep                         []httpapi.KeptName
	}
	// FollowAddresses restarts the clients of each service whose name has not kept its address in the steps so far.
	FollowAddresses struct{}
	// SetSuperseded replaces the project's list of the containers that must not run on a network.
	SetSuperseded struct {
		Network    string
		Superseded []httpapi.Supersession
		// Changes describes the effect.
		Changes []string
		// IfOutdated has further entries, which count only if the record says that their host has missed a version.
		IfOutdated []Outdated
	}
	// Reconnect restarts containers that have lost their endpoints.
	Reconnect struct {
		Host       string
		Containers []HostContainer
	}
)

// Outdated is an entry for a replica on a host that is left out.
type Outdated struct {
	Entry  httpapi.Supersession
	Change string
	// IsExpected is true if the plan expects the service to get another version.
	IsExpected bool
}

// Describe implements Action.
func (a ReserveServices) Describe() (host string, phrases []string) {
	for _, r := range a.Reservations {
		phrases = append(phrases, fmt.Sprintf("reserve service %s.%s", r.Service, r.Network))
	}

	return "", phrases
}

// Describe implements Action.
func (a ReleaseServices) Describe() (host string, phrases []string) {
	for _, s := range a.Services {
		phrases = append(phrases, fmt.Sprintf("end the reservation of service %s.%s", s.Name, s.Network))
	}

	return "", phrases
}

// Describe implements Action.
func (a UpdateNames) Describe() (host string, phrases []string) {
	for _, name := range a.Claim {
		phrases = append(phrases, fmt.Sprintf("claim the name %s on network %s", name, a.Network))
	}
	for _, name := range a.Assign {
		phrases = append(phrases, fmt.Sprintf("take the name %s over on network %s", name, a.Network))
	}
	if len(a.Keep) > 0 {
		names := lists.Map(a.Keep, func(entry httpapi.KeptName) string { return entry.Names[0] })
		phrases = append(phrases, fmt.Sprintf("keep addresses for %s on network %s", lists.Join(names), a.Network))
	}
	if len(a.Drop) > 0 {
		phrases = append(phrases, fmt.Sprintf("free the addresses of %s on network %s", lists.Join(a.Drop), a.Network))
	}
	for _, name := range a.Release {
		phrases = append(phrases, fmt.Sprintf("release the name %s on network %s", name, a.Network))
	}

	return "", phrases
}

// Describe implements Action. The action usually has nothing to do.
func (FollowAddresses) Describe() (host string, phrases []string) { return "", nil }

// Describe implements Action.
func (a SetSuperseded) Describe() (host string, phrases []string) {
	phrases = slices.Clone(a.Changes)
	for _, outdated := range a.IfOutdated {
		if outdated.IsExpected {
			phrases = append(phrases, outdated.Change)
		}
	}

	return "", phrases
}

// Describe implements Action.
func (a Reconnect) Describe() (host string, phrases []string) {
	for _, c := range a.Containers {
		phrases = append(phrases, fmt.Sprintf("restart container %s, which has lost its endpoint", c.Name))
	}

	return a.Host, phrases
}

// Disrupts implements Disruptive. The action itself starts the containers again.
func (Reconnect) Disrupts() []string { return nil }
