package httpserver_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
)

// declaration has something of everything.
const declaration = `
	"networks": {"shop": {
		"driver_opts": {"com.docker.network.driver.mtu": "1400"}, "labels": {"team": "a"}, "dns": ["192.0.2.53"],
		"ipam": {"config": [{"subnet": "10.88.0.0/24", "ip_range": "10.88.0.128/25", "gateway": "10.88.0.9", "aux_addresses": {"printer": "10.88.0.5"}}, {"subnet": "fd00:88::/64"}]}
	}, "back": {"internal": true}},
	"services": {"db": {"network": "shop", "aliases": ["sql"], "health_check": "tcp:5432", "named_ports": ["pg=5432/tcp"], "session_affinity": "ClientIP"},
		"rr.back": {"network": "back", "endpoint_mode": "dnsrr"}},
	"containers": {"www": {"networks": {"shop": {"aliases": ["front"], "ports": ["8080:80", "127.0.0.1:8443:443", "9000-9002:90-92/udp"], "priority": 5}, "back": {}}},
		"pg": {"networks": {"shop": {"service": "db", "ipv4_address": "10.88.0.77"}}}}`

func (d *daemon) apply(t *testing.T, owner, declaration, query string) httpapi.ApplyReport {
	t.Helper()
	text := fmt.Sprintf(`{"owner": %q`, owner)
	if declaration != "" {
		text += ", " + declaration
	}
	answer := d.ask("POST", "/apply"+query, text+"}")
	var report httpapi.ApplyReport
	if err := json.Unmarshal(answer.Body.Bytes(), &report); err != nil || answer.Code != 200 {
		t.Fatalf("%d %s %v", answer.Code, answer.Body, err)
	}
	return report
}

func TestApply(t *testing.T) {
	d := newDaemon(t)
	for _, id := range []string{"www", "pg"} {
		if _, err := d.engine.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: id}); err != nil {
			t.Fatal(err)
		}
	}
	before := countRecords(d)
	if planned := d.apply(t, "shop", declaration, "?dry-run=true"); len(planned.Steps) != 7 || countRecords(d) != before {
		t.Errorf("planned: %+v; records %v, before %v", planned, countRecords(d), before)
	}
	if done := d.apply(t, "shop", declaration, ""); len(done.Steps) != 7 {
		t.Errorf("done: %+v", done)
	}
	d.checkMachine(t)
	if again := d.apply(t, "shop", declaration, ""); len(again.Steps) > 0 {
		t.Errorf("again: %+v", again)
	}
	// What there is can be declared as it is, by the same owner and by others.
	var texts []string
	for _, query := range []string{"?owner=shop", ""} {
		answer := d.ask("GET", "/apply"+query, "")
		text := strings.TrimSpace(answer.Body.String())
		if answer.Code != 200 {
			t.Fatal(text)
		}
		texts = append(texts, text)
		for _, owner := range []string{"shop", "else"} {
			if again := d.apply(t, owner, text[1:len(text)-1], ""); len(again.Steps) > 0 {
				t.Errorf("GET /apply%s, applied for %q: %+v\n%s", query, owner, again, text)
			}
		}
	}
	if gone := d.apply(t, "shop", "", ""); len(gone.Steps) != 7 {
		t.Errorf("gone: %+v", gone)
	}
	d.checkMachine(t)
	// The text makes the same again.
	d.apply(t, "shop", texts[0][1:len(texts[0])-1], "")
	if diff := cmp.Diff(texts[0], strings.TrimSpace(d.ask("GET", "/apply?owner=shop", "").Body.String())); diff != "" {
		t.Errorf("-before +after:\n%s", diff)
	}
	d.apply(t, "shop", "", "")
}

func TestApplyRefuses(t *testing.T) {
	d := newDaemon(t)
	before := countRecords(d)
	for body, says := range map[string]string{
		`{"owner": "", "networks": {"a": {}}}`:                                                                     "owner",
		`{"owner": "x", "networks": {"a": {"driver": "nope"}}}`:                                                    `network \"a\"`,
		`{"owner": "x", "networks": {"a": {}, "b": {"ipam": {"config": [{"gateway": "10.0.0.1"}]}}}}`:              "has no subnet",
		`{"owner": "x", "networks": {"a": {"labels": {"dnet.owner": "y"}}}, "places": {"networks/a": "f.yaml:3"}}`: `f.yaml:3: network \"a\": label`,
		`{"owner": "x", "networks": {"a": {}}, "services": {"s": {}}}`:                                             "want network: NAME",
		`{"owner": "x", "networks": {"a": {}}, "services": {"s": {"network": "a", "ports": ["x"]}}}`:               `port \"x\"`,
		`{"owner": "x", "networks": {"a": {}}, "containers": {"c": {"networks": {"a": {}}}}}`:                      "no such container",
		`{"owner": "x", "networks": {"container:c": {}}}`:                                                          "choose another",
		`{"owner": "x", "networks": {"a": {"subnet": 3}}}`:                                                         "subnet",
	} {
		answer := d.ask("POST", "/apply", body, "Accept: application/json")
		if answer.Code < 400 || !strings.Contains(answer.Body.String(), says) {
			t.Errorf("%s: %d %s, want %s", body, answer.Code, answer.Body, says)
		}
	}
	if after := countRecords(d); after != before {
		t.Errorf("records %v, before %v", after, before)
	}
}

func TestApplyRoutes(t *testing.T) {
	const office = `"networks": {"office": {"routes": ["10.9.0.0/16,10.88.0.9,5"], "ipam": {"config": [{"subnet": "10.88.0.0/24"}]}}}`
	d := newDaemon(t)
	d.apply(t, "office", office, "")

	if got := d.engine.View().NetworkByName("office").Options["com.docker.network.routes"]; got != "10.9.0.0/16,10.88.0.9,5" {
		t.Errorf("the network has the routes %q", got)
	}
	if again := d.apply(t, "office", office, ""); len(again.Steps) > 0 {
		t.Errorf("the same file again: %+v", again.Steps)
	}
}
