package dns

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/immutable"
)

// linkedBox sets up the container "box" on two networks: first the overlay network "app", and then Docker's network "own".
func linkedBox(mode netstate.RedirectMode, onApp, onOwn map[string]string) (*Feature, cnm.DockerNetworks) {
	address := func(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }
	log := slog.New(slog.DiscardHandler)
	c := core.New(nil, nil, log)
	c.Learn(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: &cnm.RemoteEndpoints{NetworkID: "app", Endpoints: immutable.Of(map[string]*cnm.RemoteEndpoint{
		"db":      {Names: []string{"db"}, Addresses: append(address("10.0.0.1"), address("fd00::1")...)},
		"primary": {Names: []string{"primary"}, Addresses: address("10.0.0.2")},
	})}}}})
	report := cnm.DockerNetworks{
		Order:   map[string][]cnm.DockerEndpoint{"/netns": {{Network: "app", ID: "on-app", Links: onApp}, {Network: "own", ID: "on-own", Links: onOwn}}},
		Members: map[string]cnm.Names{"app": nil, "own": {{Names: []string{"near"}, Addresses: address("172.18.0.2")}}},
	}
	f := New(Options{Core: c, Log: log})
	f.SetDockerNetworks(report)
	f.box("box").surroundings.Store(&dnsScope{namespace: "/netns", mode: mode, networks: []*networkNames{f.network("app")}, endpoints: []*cnm.Endpoint{{Name: "on-app"}}})
	return f, report
}

func TestDockerLinks(t *testing.T) {
	for name, c := range map[string]struct {
		onApp, onOwn map[string]string
		query, want  string
		// byDocker is true if our server passes the query on to Docker's.
		byDocker bool
	}{
		"before a name":               {onApp: map[string]string{"db": "primary"}, query: "DB.", want: "[10.0.0.2]"},
		"with the network":            {onApp: map[string]string{"db": "primary"}, query: "db.app", want: "[10.0.0.2]"},
		"on a later network":          {onOwn: map[string]string{"db": "near"}, query: "db", want: "[172.18.0.2]", byDocker: true},
		"stopped target":              {onApp: map[string]string{"db": "gone"}, query: "db", want: "[]", byDocker: true},
		"stopped, on another network": {onOwn: map[string]string{"db": "gone"}, query: "db", want: "[10.0.0.1 fd00::1]"},
	} {
		f, _ := linkedBox(netstate.RedirectAhead, c.onApp, c.onOwn)
		served, known := f.Sees("box").Lookup(c.query)
		if told := f.Resolve("box", c.query).Addresses; fmt.Sprint(told) != c.want || known == c.byDocker || (known && fmt.Sprint(served) != c.want) {
			t.Errorf("%s: the server has %v, %t, and the diagnosis %v; want %s", name, served, known, told, c.want)
		}
	}
}

func TestDockerCache(t *testing.T) {
	f, report := linkedBox(netstate.RedirectAhead, nil, map[string]string{"db.example": "near"})
	cache := dockerCache{box: f.box("box"), namespace: "/netns"}
	for name, want := range map[string]bool{"www.example": true, "unreported": false, "near.own": false, "db.example": false} {
		if cached := cache.Epoch(name) != 0; cached != want {
			t.Errorf("%s is cached: %t", name, cached)
		}
	}
	before := cache.Epoch("www.example")
	f.SetDockerNetworks(report)
	if cache.Epoch("www.example") == before {
		t.Error("answers outlive a report")
	}
	f.SetDockerNetworks(cnm.DockerNetworks{})
	if cache.Epoch("www.example") != 0 {
		t.Error("answers are cached although Docker's names are unknown")
	}
	if got := fmt.Sprint(cache.Life(time.Hour, false), cache.Life(dockerTTL, false), cache.Life(time.Hour, true), cache.Life(0, true)); got != "1h0m0s 1s 1s 0s" {
		t.Errorf("the lives are %s", got)
	}
}
