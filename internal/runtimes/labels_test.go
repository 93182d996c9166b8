package runtimes

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestSelectable(t *testing.T) {
	got, err := selectable(map[string]string{"app": "db", "name": "ubi", "dnet.labels": "pending", "dnet.service": "web", "list": "a,b"})
	if want := map[string]string{"app": "db", "dnet.service": "web"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if _, err := selectable(map[string]string{"app": strings.Repeat("x", largestLabels)}); err == nil {
		t.Error("labels of any size are accepted")
	}
}

func TestParseService(t *testing.T) {
	got, err := parseService(map[string]string{labelService: "web", labelPublish: "8080:80, 53/udp"}, inherited(map[string]string{labelService: "web"}, map[string]string{labelService: "base"}))
	if err != nil || got.name != "web" || len(got.ports) != 2 || got.ports[0].HostPort != 8080 {
		t.Errorf("got %+v, %v", got, err)
	}
	got, err = parseService(map[string]string{labelService: "web", labelPublish: "8080:80,192.0.2.100:443:443", labelFloating: "true"}, nil)
	if err != nil || len(got.ports) != 2 || got.ports[0].Floating || !got.ports[1].Floating {
		t.Errorf("got %+v, %v", got, err)
	}
	for value, want := range map[string]bool{"true": true, "false": false} {
		got, err = parseService(map[string]string{labelService: "web", labelPreferLocal: value}, nil)
		if err != nil || got.over(cnm.ServiceOptions{PreferLocal: !want}).PreferLocal != want {
			t.Errorf("%s=%s: got %+v, %v", labelPreferLocal, value, got, err)
		}
	}
	for want, c := range map[string]struct{ labels, image map[string]string }{
		"is empty":              {labels: map[string]string{labelPublish: "80"}},
		"is unknown":            {labels: map[string]string{labelService: "web", labelService + ".alias": "www"}},
		`is "tcp"`:              {labels: map[string]string{labelService: "web", labelCheck: "tcp"}},
		`is ""`:                 {labels: map[string]string{labelService: "web", labelCheck: ""}},
		`is "exec:/bin/true"`:   {labels: map[string]string{labelService: "web", labelCheck: "exec:/bin/true"}},
		labelPublish:            {labels: map[string]string{labelService: "web", labelPublish: "http"}},
		"want true or false":    {labels: map[string]string{labelService: "web", labelPublish: "192.0.2.100:80:80", labelFloating: "yes"}},
		labelPreferLocal:        {labels: map[string]string{labelService: "web", labelPreferLocal: "always"}},
		"want ClientIP or None": {labels: map[string]string{labelService: "web", labelAffinity: "cookie"}},
		"moves between hosts":   {labels: map[string]string{labelService: "web", labelPublish: "192.0.2.100:80:80", labelFloating: "true", labelPublishLocal: "true"}},
		"want vip or dnsrr":     {labels: map[string]string{labelService: "web", labelEndpointMode: "dns"}},
		"has an address":        {labels: map[string]string{labelService: "web", labelPublish: "80:80", labelFloating: "true"}},
		"comes from the image":  {map[string]string{labelService: "web", labelPublish: "22"}, map[string]string{labelPublish: "22"}},
	} {
		if got, err := parseService(c.labels, inherited(c.labels, c.image)); err == nil || !strings.Contains(err.Error(), want) || got.name != "" {
			t.Errorf("%v: got %+v, %v; want %q", c.labels, got, err, want)
		}
	}
}

func TestGatewayEndpointIsNoBackend(t *testing.T) {
	v := new(cnm.View).With(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{
		{Is: &cnm.Network{ID: "1", Name: cnm.GatewayNetwork}}, {Is: &cnm.Network{ID: "2", Name: "shop"}},
	}})
	gateway, own := &cnm.Endpoint{Name: "gateway_1", NetworkID: "1", Order: 1, Anonymous: true}, &cnm.Endpoint{Name: "nginx", NetworkID: "2", Order: 2}
	service{name: "web", ports: []cnm.PortBinding{{Port: 80}}, local: true}.apply(v, []*cnm.Endpoint{gateway, own})
	if gateway.Service != "" || own.Service != "web" || !own.PublishLocal || len(own.IngressPorts) != 1 {
		t.Errorf("the gateway endpoint is in service %q, and the other in %q with the ports %v", gateway.Service, own.Service, own.IngressPorts)
	}
}

func TestPublishingNetworkDependsOnTheSet(t *testing.T) {
	best := []*cnm.Network{ // each is better than the next
		{Name: "m", Scope: cnm.Global}, {Name: "n", Scope: cnm.Global}, {Name: "c", Scope: cnm.Local},
		{Name: "b", Scope: cnm.Global, Internal: true}, {Name: "a", Scope: cnm.Local, Internal: true},
	}
	change := &cnm.Change{}
	for i, n := range best {
		n.ID = string(rune('z' - i))
		change.Networks = append(change.Networks, cnm.Pair[cnm.Network]{Is: n})
	}
	v, web := new(cnm.View).With(change), service{name: "web", ports: []cnm.PortBinding{{Port: 80}}}
	for i, first := range best {
		for j, second := range best {
			if i == j {
				continue
			}
			members := []*cnm.Endpoint{{NetworkID: first.ID, Order: 1}, {NetworkID: second.ID, Order: 2}}
			web.apply(v, members[:1])
			web.apply(v, members)
			if (len(members[0].IngressPorts) > 0) != (i < j) || (len(members[1].IngressPorts) > 0) != (j < i) {
				t.Errorf("%s has the ports %v, and %s, which joined later, %v", first.Name, members[0].IngressPorts, second.Name, members[1].IngressPorts)
			}
		}
	}
}

func TestInheritedComposeLabels(t *testing.T) {
	const service, hash = "com.docker.compose.service", "com.docker.compose.config-hash"
	for name, c := range map[string]struct {
		labels, image map[string]string
		want          []string
	}{
		"by Compose":         {map[string]string{service: "db", hash: "1", "role": "db"}, map[string]string{service: "db", "role": "db"}, []string{"role"}},
		"by docker run":      {map[string]string{service: "db"}, map[string]string{service: "db"}, []string{service}},
		"an image's mark":    {map[string]string{service: "db", hash: "1"}, map[string]string{service: "db", hash: "1"}, []string{hash, service}},
		"with another value": {map[string]string{"role": "db"}, map[string]string{"role": "web"}, nil},
	} {
		if got := inherited(c.labels, c.image); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
