// Package netplan decides how the project's networks become overlays, and plans their subnets and policies. It reads no file and
// asks no host.
package netplan

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Planner decides how the project's networks become overlays, and which policies they get.
type Planner struct {
	project   *project.Project
	overrides *override.Set
	survey.Survey
	plan.Request
	// Plan collects the actions and messages that have not been returned yet.
	plan.Plan

	// Bridges holds, by host, the networks of Docker's that overlays are to replace.
	Bridges map[string][]survey.Network
	// joins connects hosts to the external overlays that they have not joined yet.
	joins []plan.JoinNetwork
	// updates changes the overlays that exist.
	updates []plan.TrustInterfaces
	// latePolicies adds the new policies, if they must wait for the services of ListRouters.
	latePolicies []plan.Action
}

// New returns a planner for one command.
func New(p *project.Project, overrides *override.Set, s survey.Survey, r plan.Request) *Planner {
	return &Planner{project: p, overrides: overrides, Survey: s, Request: r, Bridges: map[string][]survey.Network{}}
}
