package systemd

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
)

const guidePath = "../../docs/guides/compose-quadlet.md"

// section returns the steps below a heading of the guide.
func section(t testing.TB, heading string) []pages.Step {
	t.Helper()
	return pages.Read(t, guidePath, heading)
}

// TestSections fails if the guide gets a section or a block that the long form would not type.
func TestSections(t *testing.T) {
	page, err := os.ReadFile(guidePath)
	check(t, err)
	var headings []string
	for _, m := range regexp.MustCompile(`(?m)^## (.*)$`).FindAllStringSubmatch(string(page), -1) {
		if m[1] == "Three hosts" || m[1] == "Move an existing project" {
			if _, err := pages.Parse(string(page), m[1]); err == nil {
				t.Errorf("the section %q has commands, and no test types them", m[1])
			}
			continue
		}

		headings = append(headings, m[1])
		section(t, m[1])
	}
	typed := []string{
		"One host", "Install", "Connect Docker", "Create the cluster", "Start the application", "Check it",
		"Restrict access", "Update nginx", "Upgrade dnet", "Remove everything",
	}
	if !slices.Equal(headings, typed) {
		t.Errorf("%s has the sections %q; TestGuide and TestManual type %q", guidePath, headings, typed)
	}
}

// TestCommandCount counts the commands, on all hosts, from the installation to the running application.
func TestCommandCount(t *testing.T) {
	const goal = 12
	count := 0
	for _, heading := range []string{"Install", "Connect Docker", "Create the cluster", "Start the application"} {
		for _, b := range section(t, heading) {
			if b.Path == "" {
				count += len(b.Hosts) * (strings.Count(b.Text, "\n") + strings.Count(b.Text, "&&") + strings.Count(b.Text, ";"))
			}
		}
	}
	t.Logf("the guide takes %d commands", count)
	if count > goal {
		t.Errorf("the goal is %d", goal)
	}
}

// follow types a section of the guide, on one host after the other, and returns what the commands print.
func (c *cluster) follow(t testing.TB, heading string) (printed string) {
	t.Helper()
	for _, b := range section(t, heading) {
		for _, h := range c.hosts {
			printed += c.typeOn(t, h, b)
		}
	}
	return printed
}

// install types the guide up to the running application.
func (c *cluster) install(t testing.TB) {
	t.Helper()
	for _, heading := range []string{"Install", "Connect Docker", "Create the cluster", "Start the application"} {
		c.follow(t, heading)
	}
}

// typeOn types a step if it is for the host.
func (c *cluster) typeOn(t testing.TB, h *host, step pages.Step) string {
	t.Helper()
	if !slices.Contains(step.Hosts, h.name) {
		return ""
	}
	return c.typist.Type(t, h.name, step)
}
