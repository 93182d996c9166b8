package cnm

import (
	"net/netip"
	"testing"
)

func TestPolicyVerdict(t *testing.T) {
	network := func(name, subnet string) *Network {
		return &Network{ID: name, Name: name, Subnets4: []Subnet{{Pool: Pool{Prefix: netip.MustParsePrefix(subnet)}}}}
	}
	app, other, records := network("app", "10.0.0.0/24"), network("other", "10.1.0.0/24"), NewRecords()
	for _, p := range [][3]string{{"label", "app=web", "80/tcp"}, {"subnet", "192.0.2.0/24", "80-90/tcp"}, {"other", "network:other", "53/udp"}, {"own", "network:app", "icmp"}} {
		policy, err := ParsePolicy(p[0], []string{p[1]}, []string{p[2]})
		if err != nil {
			t.Fatal(err)
		}
		policy.To = map[string]string{"app": "db"}
		app.Policies = append(app.Policies, policy)
	}
	records.Put(&Change{Networks: []Pair[Network]{{Is: app}, {Is: other}}})
	web := func(networkID string) *Sender {
		return &Sender{NetworkID: networkID, Labels: map[string]string{"app": "web"}, Networks: []string{networkID}}
	}
	const icmp, tcp, udp = 1, 6, 17
	for _, c := range []struct {
		protocol uint8
		port     uint16
		source   string
		sender   *Sender
		want     string
	}{
		{tcp, 80, "10.0.0.5", web("app"), "label"},
		{tcp, 81, "10.0.0.5", web("app"), ""},
		{tcp, 80, "10.1.0.5", web("other"), ""}, // labels count within a network only
		{tcp, 90, "192.0.2.7", nil, "subnet"},
		{udp, 53, "10.1.0.5", nil, "other"},
		{icmp, 0, "10.0.0.5", web("app"), "own"},
		{icmp, 0, "10.0.0.1", nil, ""}, // the host's address in the network
	} {
		packet := Packet{Protocol: c.protocol, Port: c.port, Source: netip.MustParseAddr(c.source), Sender: c.sender}
		verdict, got := RulesFor(app, map[string]string{"app": "db"}).Verdict(records.View(), packet), ""
		for _, r := range verdict.Allowing {
			got += r.Name
		}
		if got != c.want || verdict.Allowed() != (c.want != "") || len(verdict.Selecting) != len(app.Policies) {
			t.Errorf("%+v is allowed by %q, want %q", packet, got, c.want)
		}
		if !RulesFor(app, nil).Verdict(records.View(), packet).Allowed() {
			t.Errorf("%+v is dropped at a container that no policy selects", packet)
		}
	}
}
