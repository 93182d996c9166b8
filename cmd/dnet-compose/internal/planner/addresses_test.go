package planner

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestTrustedRanges(t *testing.T) {
	const kept = "ipam: {config: [{subnet: 172.20.0.0/16}]}"
	for _, test := range []struct{ value, network, want string }{
		{value: "172.16.0.0/12"},
		{value: "172.20.0.0/16", want: `refuse service "web": TRUSTED names 172.20.0.0/16, but`},
		{value: "127.0.0.1, 172.20.0.0/24 10.0.0.0/16", want: "TRUSTED names 172.20.0.0/24, but"},
		{value: "http://me:secret@172.20.0.1:80/", want: "TRUSTED names 172.20.0.1/32, but"},
		{value: "[fd12:1::/64]", want: "TRUSTED names fd12:1::/64, but"},
		{value: "172.16.0.0/12,10.0.0.0/8,fc00::/7"},
		{value: "0.0.0.0/0 ::/0"},
		{value: "192.168.0.0/16 1.2.3"},
		{value: "172.16.0.0/12", network: kept},
		{want: `network "default" moves from 172.20.0.0/16 to 172.16.`},
	} {
		s := surveytest.NewSite()
		pools := []survey.Pool{{Subnet: "172.20.0.0/16"}, {Subnet: "fd12:1::/64"}}
		s.A.Networks = []survey.Network{{Name: "app_default", Driver: "bridge", IPAM: survey.IPAM{Config: pools}}}

		model := projecttest.Load(t, "services: {web: {image: x, environment: {UNSET: , TRUSTED: '"+test.value+"'}}}\n"+
			"networks: {default: {"+test.network+"}}")
		wantVerdict(t, test.value, surveytest.Place(t, model, "a;b;network default: two_interfaces"), s, test.want)
	}
}

func TestLossOfOutboundIPv6(t *testing.T) {
	const line = "network default: one_interface"
	model := projecttest.Load(t, "services: {web: {image: x, volumes: ['/var/run/docker.sock:/s'], labels: {traefik.enable: 'true'}}}\n"+
		"networks: {default: {enable_ipv6: true}}")
	s := surveytest.NewSite()
	s.A.Networks = []survey.Network{{Name: "docker_gwbridge", EnableIPv6: true}}

	wantVerdict(t, "two interfaces for a proxy", surveytest.Place(t, model, "a web;b web"), s,
		`refuse network "default": its containers on b lose outbound IPv6; to keep it, add to compose.hosts: `+line)
	wantVerdict(t, "one interface", surveytest.Place(t, model, "a web;b web;"+line), s, "refuse <nil>, warn []")
	wantVerdict(t, "the user's choice", surveytest.Place(t, model, "a web;b web;network default: two_interfaces"), s, "refuse <nil>, warn []")

	deployOverlay(s.B)
	wantVerdict(t, "deployed", surveytest.Place(t, model, "a web;b web"), s, "refuse <nil>, warn []")
}
