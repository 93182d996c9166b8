package scenario

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/scenario/model"
)

// TestFlowsOfRuntimes records short-lived containers of Docker and podman on an overlay network, and applies what one host suggests.
func TestFlowsOfRuntimes(t *testing.T) {
	l, must := runtimeLab(t)
	defer func() { must(l.close()) }()
	must(l.open(runtimeHosts()))
	_, err := l.serveFiles(t)
	must(err)
	must(l.step(0, model.Network{Name: "app", Host: 1, Overlay: true}))
	dnet := func(h *host, arguments string) string {
		t.Helper()
		said, err := h.engine(fmt.Sprintf("%s/dnet %s", h.programs(), arguments))
		must(err)
		return said
	}
	// A container connects once, as soon as it runs. It ends when the script ready has returned, which closes its standard input.
	run := func(h *host, ready, label, name string, want bool) {
		t.Helper()
		said, err := h.engine(fmt.Sprintf(`ready="%[7]s"; { $engine network inspect app || $engine network create %[1]s app; } >/dev/null
			timeout 60 sh -c "$ready" | $engine run --rm -i --name %[2]s%[3]d --network app --label app=%[2]s --cgroup-parent /%[4]s/%s -v /usr:/usr:ro -v /usr/lib:/lib:ro -v /usr/lib64:/lib64:ro \
				busybox /busybox sh -c '/usr/bin/curl -sS -m 8 http://%s:8080/file; read -r line' 2>&1 || true`,
			h.networkFlags("app"), label, h.number, l.cgroup(), h, name, ready))
		must(err)
		if strings.Contains(said, "hello") != want {
			t.Errorf("%s fetches from %s: %s; want that it is reached: %v", h, name, said, want)
		}
	}
	// Labels come from the runtime, so these containers last until it has answered.
	fetch := func(label, name string, want bool) {
		t.Helper()
		for _, h := range l.hosts {
			run(h, fmt.Sprintf(`until %s/dnet ps --format '{{json .}}' | grep %s%d | grep -qv pending; do sleep 0.1; done`, h.programs(), label, h.number),
				label, name, want)
		}
	}
	started := dnet(l.host(1), "flows record 2>&1")
	fetch("build", "files.example.org", true)
	fetch("bare", "198.51.100.1", true)
	run(l.host(2), "true", "brief", "198.51.100.1", true)
	t.Log(dnet(l.host(1), "policy suggest --for app=build | tee /var/lib/build.yaml"))
	dnet(l.host(1), "apply -f /var/lib/build.yaml")
	_, err = l.host(2).engine(fmt.Sprintf("timeout 60 sh -c 'until %s/dnet policy inspect build-egress.app; do sleep 0.1; done'", l.host(2).programs()))
	must(err)
	fetch("build", "files.example.org", true)
	fetch("build", "other.example.net", false)
	fetch("build", "198.51.100.1", false)
	dnet(l.host(1), "policy create watch.app --egress --audit --for app=watch --allow files.example.org:8080")
	fetch("watch", "files.example.org", true)
	fetch("watch", "other.example.net", true)
	listed := ""
	for _, label := range []string{"build", "bare", "watch"} {
		listed += dnet(l.host(1), "flows --for app="+label) + "\n"
	}
	for _, h := range l.hosts {
		for _, want := range []string{
			"build%d -> files.example.org:8080  allowed\n", "bare%d -> 198.51.100.1:8080  allowed\n",
			"build%d -> files.example.org:8080  allowed by build-egress.app", "build%d -> other.example.net (DNS lookup)  dropped by build-egress.app",
			"watch%d -> files.example.org:8080  allowed by watch.app", "watch%d -> other.example.net (DNS lookup)  audited by watch.app",
		} {
			if want = fmt.Sprintf(want, h.number); !strings.Contains(listed, want) {
				t.Errorf("want %q", want)
			}
		}
	}
	all := dnet(l.host(1), "flows") + "\n"
	if want := "brief2 -> 198.51.100.1:8080  allowed\n"; !strings.Contains(all, want) {
		t.Errorf("want %q, with or without its labels", want)
	}
	t.Logf("flows record: %s\nby label:\n%s\nall:\n%s", started, listed, all)
}
