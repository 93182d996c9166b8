package project

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// A step passes along a chain of shared namespaces, in whichever order the rollback names its services.
func TestSharersFollowTheirOwnersInAnyOrder(t *testing.T) {
	project := projecttest.Load(t, `
services:
  vpn: {image: x}
  app: {image: x, network_mode: "service:vpn"}
  debug: {image: x, pid: "service:app"}`)
	p := mustPlace(t, project, "h1 vpn app debug\nh2 vpn app debug")

	for _, services := range [][]string{{"vpn", "app"}, {"app", "vpn"}} {
		// The bad version of app has reached no host, and that of vpn only h1.
		r := &Rollback{Untouched: map[Replica]bool{
			{Host: "h1", Service: "app"}: true,
			{Host: "h2", Service: "app"}: true,
			{Host: "h2", Service: "vpn"}: true,
		}}

		all := p.IncludeSharers(r, services)
		projecttest.Prints(t, "the added services", all[len(services):], "[debug]")
		for _, service := range all {
			if r.Untouched[Replica{Host: "h1", Service: service}] {
				t.Errorf("%v: %s gets no step on h1", services, service)
			}
			if !r.Untouched[Replica{Host: "h2", Service: service}] {
				t.Errorf("%v: %s gets a step on h2", services, service)
			}
		}
	}
}
