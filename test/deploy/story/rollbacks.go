package story

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// tryRollback deploys a new version of every service, and disturbs its rollback. Then either "rollback" or "up" must be
// able to finish.
func (s *story) tryRollback() {
	if s.off != "" {
		s.togglePower(s.off)
		s.deploy(s.project.clone())
	}
	earlier := s.state

	s.notef("edit: a release that is rolled back")
	s.rebuild("one")
	s.project.files[Secret] = fmt.Sprint("project", s.next())

	var names []string
	for i, v := range s.project.services {
		s.project.services[i].version++
		names = append(names, v.name)
	}
	s.deploy(s.project.clone())

	s.rollBack(Fault{Kind: pick(s, Interrupt, Kill, Kill, Fail), After: s.random.Float64()}, names)
	if pick(s, true, true, false) {
		if !s.rollBack(Fault{}, names) {
			s.fatalf("repeating the rollback does not finish it")
		}
		s.checkRolledBack(earlier)
		s.tally["rollbacks"]++
	}

	s.deploy(s.project.clone())
}

func (s *story) rollBack(fault Fault, services []string) bool {
	s.observe(false)
	files := s.state[Hosts()[0]].Files

	output, ok := s.site.RollBack(fault, services...)
	s.notef("rollback %v: %t\n\t%s", fault, ok, strings.ReplaceAll(strings.TrimSpace(output), "\n", "\n\t"))

	s.observeCommand(fault)
	s.checkPrintedCommands(output)
	if !maps.Equal(files, s.state[Hosts()[0]].Files) {
		s.fatalf("the rollback has changed the user's files")
	}

	return ok
}

// checkRolledBack checks that each host runs the same versions as at an earlier time.
func (s *story) checkRolledBack(earlier map[string]Host) {
	describe := func(h Host) []string {
		var containers []string
		for _, c := range h.Containers {
			containers = append(containers, fmt.Sprintln(c.Service, c.Started != "", c.Version, c.Image, c.Secret, c.Scratch))
		}
		return slices.Sorted(slices.Values(containers))
	}

	for host, now := range s.state {
		if got, want := describe(now), describe(earlier[host]); !slices.Equal(got, want) {
			s.fatalf("after the rollback, %s runs %q, want %q", host, got, want)
		}
	}
}
