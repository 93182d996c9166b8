package story

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// printedCommand matches a command in a message, with its flags before the verb.
var printedCommand = regexp.MustCompile(`[:.] dnet compose( --\S+)*`)

// checkPrintedCommands checks that no advice would act on the project with the default name.
func (s *story) checkPrintedCommands(output string) {
	for _, printed := range printedCommand.FindAllString(output, -1) {
		if !strings.Contains(printed, " --project-name="+Name) {
			s.fatalf("a printed command lacks the project's name%s", printed)
		}
	}
}

// checkForecast checks that a successful command has stopped and deleted only what its dry run has named.
func (s *story) checkForecast(before map[string]Host, dryRun string) {
	for host, now := range s.state {
		names := func(pattern string) bool {
			return regexp.MustCompile(`(?m)^` + host + `: (would|may) ` + pattern).MatchString(dryRun)
		}

		for _, c := range before[host].Containers {
			wasStopped := slices.ContainsFunc(now.Events, func(e Event) bool { return e.ID == c.ID && !e.Start })
			remains := slices.ContainsFunc(now.Containers, func(other Container) bool { return other.ID == c.ID })
			if remains && !wasStopped {
				continue
			}

			verbs := "(recreate|remove)"
			if remains {
				verbs = "(restart|stop)"
			}
			if !names(verbs+" "+c.Service+`\b`) && !names("remove container "+c.Name+"(:|$)") {
				s.fatalf("on %s, up has stopped or removed %s, which its dry run did not name:\n%s", host, c.Name, dryRun)
			}
			s.tally["named changes"]++
		}

		for path := range before[host].Files {
			_, remains := now.Files[path]
			if !remains && !strings.HasPrefix(path, ".dnet") && !names("delete .*/"+path) {
				s.fatalf("on %s, up has deleted %s, which its dry run did not name:\n%s", host, path, dryRun)
			}
		}
	}
}

// checkScratch checks that a recreated container has its predecessor's anonymous volume.
func (s *story) checkScratch(before map[string]Host) {
	for host, now := range s.state {
		for _, c := range now.Containers {
			for _, old := range before[host].Containers {
				if old.Service == c.Service && old.Scratch != c.Scratch {
					s.fatalf("on %s, %s has the anonymous volume %q, and had %q", host, c.Name, c.Scratch, old.Scratch)
				}
			}
		}
	}
}

// checkConditions checks that a command has started no container before its conditions could be met. Both the job and
// the first health check take a second. After a kill, a host starts the stopped services of the step all at once, as Docker does at a boot.
func (s *story) checkConditions(before map[string]Host) {
	const atLeast = 500 * time.Millisecond

	for host, h := range s.state {
		for _, e := range h.Events {
			v := s.project.service(e.Service)
			if !e.Start || v == nil || !slices.Contains(v.hosts, host) {
				continue
			}

			if v.waitsForJob && e.Time.Sub(s.jobStart) < atLeast {
				s.fatalf("%s starts on %s before the job has completed", v.name, host)
			}

			dependency := s.project.dependencyOf(*v)
			if dependency == nil {
				continue
			}

			lead := e.Time.Sub(s.lastStart(*dependency, host))
			hasRun := slices.ContainsFunc(before[host].Containers, func(c Container) bool { return c.Service == v.name && c.Started != "" })
			mayBeResumed := s.mayBeKilled && hasRun && lead == 0
			if lead < 0 || (v.condition == "service_healthy" && lead < atLeast && !mayBeResumed) {
				s.fatalf("%s starts on %s %s after %s, with the condition %s", v.name, host, lead, dependency.name, v.condition)
			}
			s.tally[v.condition]++
		}
	}
}

// lastStart returns when the last command has started the replicas of a service that a dependent on a host waits for. If
// the command has also rolled back, the starts of its deployment count.
func (s *story) lastStart(v service, dependentHost string) (last time.Time) {
	hosts := v.hosts
	if slices.Contains(hosts, dependentHost) {
		hosts = []string{dependentHost}
	}

	for _, host := range hosts {
		for _, e := range s.state[host].Events {
			if e.Service == v.name && e.Start && e.Time.After(last) {
				last = e.Time
			}
			if e.Service == v.name && e.Start && s.hasRolledBack {
				break
			}
		}
	}

	return last
}
