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
	// Each container connects four times, because Docker's gateway link is not traced in its first moments.
	fetch := func(name string, want bool) {
		t.Helper()
		for _, h := range l.hosts {
			said, err := h.engine(fmt.Sprintf(`{ $engine network inspect app || $engine network create %s app; } >/dev/null
				$engine run --rm --name builder%d --network app --label app=build --cgroup-parent /%s/%s -v /usr:/usr:ro -v /usr/lib:/lib:ro -v /usr/lib64:/lib64:ro \
					busybox /usr/bin/curl -sS -m 30 --rate 1/s -H 'Connection: close' "http://%s:8080/file?[1-4]" 2>&1 || true`,
				h.networkFlags("app"), h.number, l.cgroup(), h, name))
			if must(err); strings.Contains(said, "hello") != want {
				t.Errorf("%s fetches from %s: %s; want that it is reached: %v", h, name, said, want)
			}
		}
	}
	dnet(l.host(1), "flows record --for app=build")
	fetch("files.example.org", true)
	t.Log(dnet(l.host(1), "policy suggest --for app=build | tee /var/lib/build.yaml"))
	dnet(l.host(1), "apply -f /var/lib/build.yaml")
	_, err = l.host(2).engine(fmt.Sprintf("timeout 60 sh -c 'until %s/dnet policy inspect build-egress.app; do sleep 0.1; done'", l.host(2).programs()))
	must(err)
	fetch("files.example.org", true)
	fetch("other.example.net", false)
	listed := dnet(l.host(1), "flows --for app=build")
	for _, h := range l.hosts {
		for _, want := range []string{
			"files.example.org:8080  allowed  (", "files.example.org:8080  allowed by build-egress.app", "other.example.net (DNS lookup)  dropped by build-egress.app",
		} {
			if want = fmt.Sprintf("builder%d -> %s", h.number, want); !strings.Contains(listed, want) {
				t.Errorf("want %q", want)
			}
		}
	}
	t.Log(listed)
}
