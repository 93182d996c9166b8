package twin

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// installSSH gives hosts that are off an sshd, a key for each other, and Compose as a plugin of Docker's client.
func installSSH(t testing.TB, hosts []*host, compose string) {
	sshd, err := exec.LookPath("sshd")
	check(t, err)
	files := testhost.SSHFiles(t, testhost.ProgramsDir+":"+os.Getenv("PATH"))
	for _, h := range hosts {
		for name, text := range files {
			check(t, h.Write("etc/ssh/"+name, text))
		}
		// With a home of its own, root has none of this machine's settings and keys.
		check(t, h.Write("etc/passwd", "root:*:0:0::/var/lib:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n"))
		check(t, os.MkdirAll(filepath.Join(h.Dir, "client/cli-plugins"), 0o755))
		check(t, os.Symlink(compose, filepath.Join(h.Dir, "client/cli-plugins/docker-compose")))
		h.BootScript = "chmod 600 /etc/ssh/key; mkdir /run/sshd; " + sshd
	}
}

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
