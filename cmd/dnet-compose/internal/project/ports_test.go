package project

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// A range that took in a port of another kind would open that port on the wrong address, or lead it to the wrong place.
func TestOnlyLikePortsFormARange(t *testing.T) {
	const first = "'127.0.0.1:8000:80', "

	for ports, want := range map[string]struct {
		published string
		kept      int
	}{
		"'127.0.0.1:8000-8002:80-82'":    {"[127.0.0.1:8000-8002:80-82/tcp]", 0},
		"'8000:80', '127.0.0.1:8001:81'": {"[8000:80/tcp [::]:8000:80/tcp 127.0.0.1:8001:81/tcp]", 0},

		first + "'127.0.0.1:8001:81/udp'": {"[127.0.0.1:8000:80/tcp 127.0.0.1:8001:81/udp]", 0},
		first + "'127.0.0.1:8001:90'":     {"[127.0.0.1:8000:80/tcp 127.0.0.1:8001:90/tcp]", 0},
		first + "'127.0.0.1:9000:81'":     {"[127.0.0.1:8000:80/tcp 127.0.0.1:9000:81/tcp]", 0},

		first + "{host_ip: 127.0.0.1, published: '8001', target: 81, mode: host}": {"[127.0.0.1:8000:80/tcp]", 1},

		"'80', '0:81', '8000-8009:82'": {"[]", 3}, // Docker chooses these
	} {
		published, kept := SplitPorts(projecttest.Load(t, "services: {web: {image: x, ports: ["+ports+"]}}").Services["web"].Ports)

		projecttest.Prints(t, ports+": the published ports", published, want.published)
		if len(kept) != want.kept {
			t.Errorf("%s: Docker keeps %v", ports, kept)
		}
	}
}

func TestPortThatDockerChoosesIsNotFixed(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, "services: {web: {image: x, ports: ['80', '127.0.0.1:8001:81']}}"), "a")

	projecttest.Prints(t, "the fixed ports", p.FixedPorts("web"), "[{127.0.0.1 tcp 8001}]")
}

func TestWhatKeepsAServiceFromStartingFirst(t *testing.T) {
	const (
		portsStay = "ports that no service of dnet can take over"
		isShared  = "a network mode, or a namespace that another service shares"
	)

	for keys, want := range map[string]string{
		"ports: ['80:80']":                       "",
		"network_mode: none":                     "",
		"networks: [inner]":                      "",
		"ports: ['80:80'], networks: [inner]":    portsStay,
		"ports: ['80:80'], networks: [per-host]": portsStay,
		"network_mode: host":                     isShared,

		"ports: ['80:80'], labels: {dnet.service.publish: '81:81'}": portsStay,
		"}, debug: {image: x, pid: 'service:web'":                   isShared,
	} {
		file := "services: {web: {image: x, " + keys + "}}\nnetworks: {inner: {internal: true}, per-host: {}}"
		p := mustPlace(t, projecttest.Load(t, file), "a;network per-host: local")

		projecttest.Prints(t, keys+": the obstacle", p.ExplainStopFirst(p.Services["web"], p.DeclaredOverlays), want)
	}
}

func TestMonitorIsThatOfItsOwnService(t *testing.T) {
	model := projecttest.Load(t, "services: {web: {image: x}, db: {image: x, deploy: {update_config: {monitor: 30s}}}}")
	p := mustPlace(t, model, "a;service web: start-first monitor=1s")

	projecttest.Prints(t, "the monitor of web", p.MonitorOf("web"), "1s")
	projecttest.Prints(t, "the monitor of db", p.MonitorOf("db"), "30s")
}
