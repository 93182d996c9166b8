package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const alertsPage = "../docs/operations/monitoring.md"

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A rule on a metric that does not exist is valid, and never fires.
func TestAlertsAreKnown(t *testing.T) {
	rules := fileText(t, "alerts.yml")
	_, metrics, _ := strings.Cut(fileText(t, alertsPage), "<!--") // generated from the collector
	for _, metric := range regexp.MustCompile(`libnetwork_\w+`).FindAllString(rules, -1) {
		if !strings.Contains(metrics, "`"+metric+"`") {
			t.Errorf("the daemon has no metric %s", metric)
		}
	}
	page, cases := fileText(t, alertsPage), fileText(t, "testdata/alerts_test.yml")
	for _, alert := range regexp.MustCompile(`Dnet[A-Z]\w+`).FindAllString(rules, -1) {
		if !strings.Contains(page, "| `"+alert+"` |") || !strings.Contains(cases, "alertname: "+alert+"\n") {
			t.Errorf("%s needs a row in %s, and a case in testdata", alert, alertsPage)
		}
	}
}

// TestAlertsFire has promtool check the rules with the page's configuration, and play a cluster with faults.
func TestAlertsFire(t *testing.T) {
	directory := os.Getenv("LIBNETWORK_PROMTOOL")
	if directory == "" {
		t.Skip("needs LIBNETWORK_PROMTOOL=$(scripts/install-runtime promtool)")
	}
	_, configuration, _ := strings.Cut(fileText(t, alertsPage), "```yaml\n")
	configuration, _, _ = strings.Cut(configuration, "```")
	dir := t.TempDir()
	for name, text := range map[string]string{"prometheus.yml": configuration, "alerts.yml": fileText(t, "alerts.yml")} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool := filepath.Join(directory, "promtool")
	if out := output(t, exec.Command(promtool, "check", "config", filepath.Join(dir, "prometheus.yml"))); !strings.Contains(out, "12 rules found") {
		t.Errorf("the page's configuration does not load the rules:\n%s", out)
	}
	output(t, exec.Command(promtool, "test", "rules", "testdata/alerts_test.yml"))
}
