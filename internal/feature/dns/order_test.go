package dns

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/immutable"
)

// A container is on the overlay network "app", which sorts first, and on Docker's network "own". Both have a "db".
func TestWhoAnswersDockerContainers(t *testing.T) {
	address := func(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }
	log := slog.New(slog.DiscardHandler)
	c := core.New(nil, nil, log)
	c.Learn(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: &cnm.RemoteEndpoints{NetworkID: "app", Endpoints: immutable.Of(map[string]*cnm.RemoteEndpoint{
		"db": {Names: []string{"db"}, Addresses: address("10.0.0.1")},
	})}}}})
	report := cnm.DockerNetworks{
		Order:   map[string][]cnm.DockerEndpoint{"/netns": {{Network: "app", ID: "on-app"}, {Network: "own", ID: "on-own"}}},
		Members: map[string]cnm.Names{"app": nil, "own": {{Names: []string{"db"}, Addresses: address("172.18.0.2")}}},
	}
	for name, test := range map[string]struct {
		mode   netstate.RedirectMode
		report cnm.DockerNetworks
		want   string
	}{
		"our server first":                 {netstate.RedirectAhead, report, `[10.0.0.1] "" true`},
		"our server first, no report":      {netstate.RedirectAhead, cnm.DockerNetworks{}, `[10.0.0.1] "" true`},
		"Docker's server first":            {netstate.RedirectOff, report, `[172.18.0.2] "own" true`},
		"Docker's server first, no report": {netstate.RedirectOff, cnm.DockerNetworks{}, `[10.0.0.1] "" false`},
	} {
		f := New(Options{Core: c, Log: log})
		f.SetDockerNetworks(test.report)
		f.box("box").surroundings.Store(&dnsScope{
			namespace: "/netns", mode: test.mode, networks: []*networkNames{f.network("app")}, endpoints: []*cnm.Endpoint{{Name: "on-app", SeeksGateway: true}},
		})
		network, known := f.AnsweredByDocker("box", "db")
		if got := fmt.Sprintf("%s %q %t", f.Resolve("box", "db").Addresses, network, known); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
