package rig_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/metrics"
	"github.com/docker/libnetwork/test/rig"
)

// series is a time series in promtool's test files.
type series struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

// scrape returns the current metrics of the running hosts, as time series that keep these values for an hour.
func scrape(c *rig.Cluster, daemons bool) (out []series) {
	c.T.Helper()
	sample := regexp.MustCompile(`(?m)^(libnetwork_\w+)(?:\{(.*)\})? (\S+)$`)
	for _, h := range c.Hosts() {
		if !h.Running() {
			continue
		}
		options, page := diag.Options{Engine: h.Engine}, httptest.NewRecorder()
		if daemons {
			options.Cluster = h.Membership().Health
		}
		metrics.Handler(options).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
		for _, m := range sample.FindAllStringSubmatch(page.Body.String(), -1) {
			value, err := strconv.ParseFloat(m[3], 64)
			must(c, err)
			out = append(out, series{fmt.Sprintf(`%s{instance="%s",%s}`, m[1], h, m[2]), fmt.Sprintf("%f+0x70", value)})
		}
	}
	if len(out) == 0 {
		c.T.Fatal("there are no metrics")
	}
	return out
}

// situation is a set of scraped metrics, and the alerts that they must fire.
type situation struct {
	name, alerts string
	metrics      []series
}

// wantAlerts has promtool apply the shipped rules to each situation.
func wantAlerts(t *testing.T, promtool string, all []situation) {
	t.Helper()
	rules, err := filepath.Abs("../../packaging/alerts.yml")
	var tests []map[string]any
	for _, s := range all {
		firing := []map[string]any{}
		for _, alert := range slices.Sorted(strings.FieldsSeq(s.alerts)) {
			firing = append(firing, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
		}
		query := map[string]any{"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": "65m", "exp_samples": firing}
		tests = append(tests, map[string]any{"name": s.name, "interval": "1m", "input_series": s.metrics, "promql_expr_test": []map[string]any{query}})
	}
	content, marshalErr := json.Marshal(map[string]any{"rule_files": []string{rules}, "tests": tests})
	file := filepath.Join(t.TempDir(), "alerts.json")
	if err := errors.Join(err, marshalErr, os.WriteFile(file, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// TestAlertsOnRealMetrics causes faults, and applies the shipped rules to the metrics that the hosts then serve.
func TestAlertsOnRealMetrics(t *testing.T) {
	// Go's test cache notices a changed variable, but not a program that has been downloaded.
	directory := os.Getenv("LIBNETWORK_PROMTOOL")
	if directory == "" {
		t.Skip("needs LIBNETWORK_PROMTOOL=$(scripts/install-runtime promtool)")
	}
	var all []situation
	note := func(c *rig.Cluster, daemons bool, name, alerts string) {
		c.Advance(time.Minute)
		all = append(all, situation{name, alerts, scrape(c, daemons)})
	}
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		_, err := hosts[0].Membership().Create(c.T.Context(), httpapi.ClusterCreate{})
		must(c, errors.Join(err, hosts[1].Join(c.T.Context(), hosts[0])))
		note(c, true, "two hosts", "")
		hosts[1].Stop()
		c.Advance(time.Minute)
		must(c, hosts[2].Join(c.T.Context(), hosts[0]))
		note(c, true, "three hosts, one member", "DnetEtcdTooFewMembers")
		hosts[1].Start()
		awaitMembers(c, hosts, hosts...)
		note(c, true, "three members", "")
		c.RaiseAlarm("NOSPACE")
		note(c, true, "an alarm", "DnetEtcdAlarm")
	})
	runRouted(t, 2, func(l floatingLab, holder *rig.Host) {
		note(l.Cluster, false, "a routed address", "")
		l.Router.Behave(func(rig.Attempt) rig.Outcome { return rig.Outcome{Err: errors.New("exit status 7")} })
		holder.PowerOff()
		note(l.Cluster, false, "a failing command", "DnetFloatingCommandFails DnetPeerDown")
	})
	runRouted(t, 1, func(l floatingLab, holder *rig.Host) {
		l.AddHost()
		note(l.Cluster, false, "a host that does not name the address", "")
		holder.PowerOff()
		note(l.Cluster, false, "the only candidate is off", "DnetFloatingAddressUnheld DnetPeerDown")
	})
	rig.Run(t, 0, func(c *rig.Cluster) {
		for range 2 {
			h := c.NewHost()
			h.Name = h.String()
			h.Start()
		}
		_, err := newFloatingLab(c, "192.0.2.100").declare(c.Hosts()[0], "web", 443, "h1")
		must(c, err)
		note(c, false, "an address on the LAN", "")
		c.Hosts()[0].PowerOff()
		note(c, false, "its only candidate is off", "DnetFloatingAddressUnheld DnetPeerDown")
	})
	wantAlerts(t, filepath.Join(directory, "promtool"), all)
}
