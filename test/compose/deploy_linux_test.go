package compose

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// deployCommand returns the command line of dnet compose for a project.
func (s *site) deployCommand(project, arguments string) string {
	return fmt.Sprintf("cd /var/lib/projects/%s; VERSION=%d DOCKER_BUILDKIT=0 dnet compose %s", project, s.version, arguments)
}

// deploy writes a project's compose.hosts, and runs dnet compose up on the first host.
func (s *site) deploy(t *testing.T, project, flags string) {
	t.Helper()
	lines := []string{map[string]string{
		"alerts": "network default: one_interface",
		"office": "network lab: local", // the router forwards replies onto it from other addresses
	}[project]}
	for _, h := range s.hosts {
		line := h.Name
		for _, v := range s.services {
			if n := s.replicas(&v, h); v.project == project && n > 0 {
				line += " " + v.name
				flags += fmt.Sprintf(" --scale %s=%d", v.name, n)
			}
		}
		lines = append(lines, line)
	}
	check(t, s.hosts[0].Write(filepath.Join("projects", project, "compose.hosts"), strings.Join(lines, "\n")))
	s.hosts[0].Run(t, s.deployCommand(project, "up --pull never "+flags))
}
