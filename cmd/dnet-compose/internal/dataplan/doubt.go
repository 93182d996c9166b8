package dataplan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/go-units"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file deals with data of which several copies may be the live one. The user gets the facts, and chooses.

// ListPathsToDescribe returns, by the name of the host, the paths whose size and age a plan of "up" needs in Facts.Data. It
// returns none unless a service may have left its data on a host that the record does not know of.
func ListPathsToDescribe(p *project.Project, s survey.Survey, r plan.Request) map[string][]string {
	planner := New(p, s, r)
	planner.CheckData() // only to learn what the checks look up; the plan is dropped

	return planner.toDescribe
}

// lookUp returns the description of some data on a host, and whether the survey has one.
func (p *Planner) lookUp(h *survey.Facts, d project.DataLocation) (datamove.Info, bool) {
	path := locateData(h, d).Source()
	if path != "" && !slices.Contains(p.toDescribe[h.Name], path) {
		p.toDescribe[h.Name] = append(p.toDescribe[h.Name], path)
	}

	info, isKnown := h.Data[path]

	return info, isKnown
}

// isEmpty reports whether a volume or directory is known to be empty, as after a move that was killed.
func (p *Planner) isEmpty(h *survey.Facts, d project.DataLocation) bool {
	info, isKnown := p.lookUp(h, d)

	return isKnown && info.IsVacant
}

// isInDoubt reports whether several hosts have a copy that may be the live one of a single-host service.
func (p *Planner) isInDoubt(s types.ServiceConfig, left []hostData) bool {
	if len(left) == 0 || p.project.Replicated(s.Name) {
		return false
	}

	to := p.reachableHostsOf(s.Name)[0]
	isRival := func(d project.DataLocation) bool {
		if known := p.findCopy(to, s.Name, d); known != nil {
			return known.State == versions.Live && to.HasData(d)
		}
		return !left[0].isCertain && to.HasData(d) && p.findStaleCopy(to, s.Name, d) == nil && !p.isEmpty(to, d)
	}

	// A container on the new host mounts a stale copy, but may have written to it since.
	return len(left) > 1 || to.HasRealContainerOn(p.project, s.Name) || slices.ContainsFunc(left[0].locations, isRival)
}

// Candidate is a copy of some data that may be the live one.
type Candidate struct {
	Host string
	// Infos describes its volumes and paths. It is nil if that is unknown.
	Infos []datamove.Info
	// Command starts the services with this copy. It is empty if no command can.
	Command string
	// IsRecorded is true if the record has it as live.
	IsRecorded bool
}

// measure returns the size of a candidate and the time of its last change, which is zero if it is unknown.
func (c Candidate) measure() (bytes int64, modified time.Time) {
	for _, info := range c.Infos {
		bytes += info.Bytes
		if info.Modified.After(modified) {
			modified = info.Modified
		}
	}

	return bytes, modified
}

// DescribeCandidates returns the end of a refusal, with a line for each candidate. A copy that the record has as live
// comes first, and then the one that has changed last.
func DescribeCandidates(candidates []Candidate) string {
	candidates = slices.Clone(candidates)
	slices.SortStableFunc(candidates, func(a, b Candidate) int {
		if a.IsRecorded && !b.IsRecorded {
			return -1
		}
		if b.IsRecorded && !a.IsRecorded {
			return 1
		}

		_, modifiedA := a.measure()
		_, modifiedB := b.measure()
		return modifiedB.Compare(modifiedA)
	})

	lines := []string{"dnet cannot tell which copy is the live one; whichever you choose, the others are not deleted"}
	for _, c := range candidates {
		bytes, modified := c.measure()

		line := fmt.Sprintf("the copy on %s has %s", c.Host, units.HumanSize(float64(bytes)))
		if c.Infos == nil {
			line = fmt.Sprintf("the copy on %s cannot be measured by this login", c.Host)
		}
		if !modified.IsZero() {
			line += ", and was last changed at " + versions.FormatTime(modified)
		}
		if c.IsRecorded {
			line += "; the last deployment there used it"
		}
		if c.Command != "" {
			line += "; to go on with it, run: " + c.Command
		}
		lines = append(lines, line)
	}

	return strings.Join(lines, "\n")
}

// refuseToGuess refuses to start a single-host service, and shows the copies of its data.
func (p *Planner) refuseToGuess(s types.ServiceConfig, left []hostData) {
	var candidates []Candidate
	var locations []project.DataLocation
	for _, data := range left {
		p.addMovingPaths(data.host, data.locations)
		candidates = append(candidates, p.describeCandidate(data.host, s.Name, data.locations, p.CommandToKeep(data.host.Name, s.Name)))
		locations = append(locations, data.locations...)
	}

	to := p.reachableHostsOf(s.Name)[0]
	own := lists.Filter(slices.Concat(locations, findMountedData(p.project, to, s)), to.HasData)
	if len(own) > 0 {
		candidates = append(candidates, p.describeCandidate(to, s.Name, own, p.CommandToKeep("", s.Name)))
	}

	p.Refuse("service %q would leave its data on %s: %s\n%s",
		s.Name, left[0].host.Name, describeData(left[0].host, left[0].locations), DescribeCandidates(candidates))
}

func (p *Planner) describeCandidate(h *survey.Facts, service string, locations []project.DataLocation, command string) Candidate {
	candidate := Candidate{Host: h.Name, Command: command}
	for i, d := range locations {
		if known := p.findCopy(h, service, d); known != nil && known.State == versions.Live {
			candidate.IsRecorded = true
		}
		if info, isKnown := p.lookUp(h, d); isKnown && !slices.Contains(locations[:i], d) {
			candidate.Infos = append(candidate.Infos, info)
		}
	}

	return candidate
}
