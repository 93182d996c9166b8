package dnet

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// firstProblem is the text of the heading at the top of the page, if that is a problem's.
const firstProblem = `document.querySelector("h2").closest("#health .problem")?.querySelector("h2").innerText`

// explains clicks two tiles and waits for an outcome. An answer is a snapshot of pings, so another outcome is asked for again.
func (b *browser) explains(from, to, want string) {
	b.t.Helper()
	for _, id := range []string{from, to} {
		b.value(`document.querySelector("[data-id=` + id + `]").click()`)
	}
	b.until(quoted(want), `(({innerText, className}) => innerText == `+quoted(want)+
		` || Boolean(className && document.getElementById("why").requestSubmit()))(document.getElementById("outcome"))`)
}

// shows waits until an element has a text.
func (b *browser) shows(selector, text string) {
	b.t.Helper()
	b.until(quoted(text)+" in "+selector, `document.querySelector(`+quoted(selector)+`)?.innerText.includes(`+quoted(text)+`)`)
}

// TestWebCluster looks at two hosts in a browser: while they are well, with one powered off, and in the long form without quorum.
func TestWebCluster(t *testing.T) {
	beside(t, 2)
	const long = "checkout-payment-reconciliation-worker-eu-central-canary-17"
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--subnet", "10.9.0.0/24", "app")
	one.labeled("app", "db", "db")
	one.connect("app", "www", "--publish", "8080:80")
	two.connect("app", long, "--label", "app=stranger")
	two.connect("app", "friend", "--label", "app=friend")
	one.dnet("policy", "create", "db.app", "--to", "app=db", "--from", "app=friend", "--port", "80")
	one.dnet("policy", "create", "closed.app", "--to", "app=stranger", "--from", "none")
	one.says("docker_gwbridge", "network", "ls")
	db := one.address("app", "db")
	two.await("the name db", func() error { return two.fetch("friend", "db") }, two.daemon.log)
	wantLocalNetworksPrivate(t, one, two)

	pageOfOne := one.web()
	b := browse(t, pageOfOne)
	b.shows("#verdict", "2 hosts up")
	b.until("the overlay, once", `[...document.querySelectorAll("[data-network]")].map((n) => n.dataset.network + n.querySelectorAll(".container").length).join() == "app4"`)
	b.shows("[data-id=www]", "8080 → 80")
	b.shows("[data-id="+long+"]", long)
	b.until("the whole name inside its tile", `[...document.querySelectorAll(".tile, .tile b")].every((e) => e.scrollWidth <= e.clientWidth + 1)`)
	b.shows("[data-policy=db]", "policy db allows app=friend to app=db on 80/tcp selects 1 container")
	b.shows("[data-id="+long+"]", "policy closed")
	one.dnet("policy", "create", "out.app", "--egress", "--for", "name=www", "--allow", "*.example.org:443")
	b.shows("[data-policy=out]", "egress policy out limits name=www to *.example.org:443/tcp selects 1 container")
	one.dnet("flows", "record")
	two.await("a connection", func() error { return two.fetch("friend", "db") }, two.daemon.log)
	two.reaches(long, db, false)
	b.shows("#flows", long+" → db:80\ndropped by db.app")
	b.until("a line for each pair", `[...document.querySelectorAll("#drawn path")].map((line) => line.classList[0]).join() == "allowed,dropped"`)
	b.explains("friend", "db", "friend on rack2 to db ("+db+") port 80/tcp: arrives")
	b.explains(long, "db", long+" on rack2 to db ("+db+") port 80/tcp: does not arrive")

	if kerneltest.Count(0, 1) > 0 { // it restarts a daemon
		b.call("Page.navigate", map[string]any{"url": two.web()})
		b.shows("#state", "Seen from rack2")
		one.stop(syscall.SIGTERM) // and with it, the only etcd member; its kernel still answers probes
		b.until("the loss of quorum, first", firstProblem+` == "No quorum"`)
		b.shows("#state", "Last view of rack2")
		b.shows("[data-id=db]", "rack1")
		one.start()
		b.shows("#verdict", "2 hosts up")
		b.call("Page.navigate", map[string]any{"url": pageOfOne})
	}

	b.shows("#state", "Seen from rack1")
	two.powerOff()
	b.until("the host that is down, first", firstProblem+` == "rack2 is down" && document.title == "rack2 is down · dnet"`)
	b.shows("#verdict", "1 of 2 hosts down")
	b.shows("#health", "2 containers are unreachable")
	b.shows(".hosts .tile", "rack2")
	b.shows(".tile.container", "rack2 is down")
	if len(b.problems) > 0 {
		t.Errorf("problems: %q", b.problems)
	}
}

// wantLocalNetworksPrivate checks that a host does not explain its local networks to others.
func wantLocalNetworksPrivate(t *testing.T, one, two *machine) {
	t.Helper()
	two.dnet("network", "create", "--subnet", "10.8.0.0/24", "annex") // sorts before app, so it is tried first
	two.connect("annex", "secret", "--publish", "8081:80")
	two.connect("annex", "db01") // the name of the other host's container is a prefix of this ID
	two.connect("annex", "db")   // the same name as the other host's container
	two.dnet("network", "connect", "annex", "friend")
	defer two.dnet("network", "disconnect", "annex", "friend")
	c := one.client()
	defer c.Close()
	for _, q := range []struct {
		host, from, to string
		port           uint16
		want           string
	}{
		{"rack2", "secret", "db", 80, "not on a cluster network"},
		{"rack2", "host", "10.8.0.2", 80, "not on a cluster network"},
		{"rack2", "host", "db", 80, "give its address"},
		{"rack2", "outside", "db", 80, "give its address"},
		{"rack2", "friend", "db", 80, "not on a cluster network"},
		{"rack2", "host", "host", 8081, "not on a cluster network"},
		{"rack2", "outside", "host", 8081, "not on a cluster network"},
		{"rack2", "friend", "host", 8081, "not on a cluster network"},
		{"rack9", "host", "db", 80, `host "rack9": not found`},
	} {
		one.await(fmt.Sprint("the refusal of ", q), func() error {
			_, err := c.ExplainOn(t.Context(), q.host, q.from, q.to, q.port, "")
			if text := fmt.Sprint(err); !strings.Contains(text, q.want) || (q.from != "secret" && strings.Contains(text, "secret")) {
				return errors.New(text)
			}
			return nil
		}, one.daemon.log)
	}
	// A container on both kinds of network is traced at its address on the cluster network.
	got, err := c.ExplainOn(t.Context(), "rack2", "host", "friend", 80, "")
	if err != nil || !strings.HasPrefix(got.Address, "10.9.0.") || strings.Contains(fmt.Sprint(got), "annex") {
		t.Errorf("from host to friend: %+v, %v; want a trace to its address on app", got, err)
	}
}

// BenchmarkWebPicture writes docs/pictures/web.png to the file that SCREENSHOT names.
func BenchmarkWebPicture(b *testing.B) {
	hosts := newCluster(b, 3)
	one, two := hosts[0], hosts[1]
	for _, network := range []string{"data", "shop"} {
		one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", network)
	}
	for i, m := range hosts {
		name := fmt.Sprint("api-", i+1)
		m.connect("shop", name, "--service", "api")
		m.await("the network", func() error { _, err := m.try("network", "connect", "--label", "app=api", "data", name); return err }, m.daemon.log)
		kerneltest.Serve(b, m.dnet("sandbox", "key", name), name, 80)
	}
	one.connect("shop", "storefront", "--publish", "8080:80", "--label", "app=front")
	two.connect("data", "nightly-report")
	one.connect("data", "postgres", "--label", "app=db")
	kerneltest.Serve(b, one.dnet("sandbox", "key", "postgres"), "postgres", 5432)
	one.dnet("policy", "create", "db.data", "--to", "app=db", "--from", "app=api", "--port", "5432")
	one.dnet("policy", "create", "front.shop", "--egress", "--for", "app=front", "--allow", "service:api:80", "--allow", "*.example.org:443")
	one.dnet("flows", "record")
	send := func(m *machine, from, to string, times int) {
		for range times {
			_, _ = kerneltest.Ask(m.dnet("sandbox", "key", from), "tcp", to, unanswered) // some are dropped
		}
	}
	db := one.address("data", "postgres") + ":5432"
	send(one, "api-1", db, 4)
	send(two, "nightly-report", db, 2)
	send(one, "storefront", one.address("shop", "api")+":80", 9)
	hosts[2].powerOff()
	page := browse(b, one.web())
	page.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1280, "height": 860, "deviceScaleFactor": 1, "mobile": false})
	page.shows("#verdict", "1 of 3 hosts down")
	page.shows("#flows", "dropped by db.data")
	page.screenshot()
}
