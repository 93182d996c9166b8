package plan

import (
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/httpapi"
)

// These actions decide what the project's names resolve to.
type (
	// ReserveServices keeps dnet services, and with them their VIPs, while they have no backends.
	ReserveServices struct{ Reservations []override.Reservation }
	// ReleaseServices ends the project's reservations of dnet services.
	ReleaseServices struct{ Services []httpapi.BalancedService }
	// UpdateNames claims, takes over or releases the names of the project's services on a network.
	UpdateNames struct {
		Network                string
		Claim, Assign, Release []string
	}
	// SetSuperseded replaces the project's list of the containers that get no names on a network.
	SetSuperseded struct {
		Network    string
		Superseded []httpapi.Supersession
		// Changes describes the effect. Lifts is true if a service gets its name back.
		Changes []string
		Lifts   bool
	}
	// Reconnect restarts containers that have lost their endpoints.
	Reconnect struct {
		Host       string
		Containers []HostContainer
	}
)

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
	for _, name := range a.Release {
		phrases = append(phrases, fmt.Sprintf("release the name %s on network %s", name, a.Network))
	}

	return "", phrases
}

// Describe implements Action.
func (a SetSuperseded) Describe() (string, []string) { return "", a.Changes }

// Describe implements Action.
func (a Reconnect) Describe() (host string, phrases []string) {
	for _, c := range a.Containers {
		phrases = append(phrases, fmt.Sprintf("restart container %s, which has lost its endpoint", c.Name))
	}

	return a.Host, phrases
}

// Disrupts implements Disruptive. The action itself starts the containers again.
func (Reconnect) Disrupts() []string { return nil }
