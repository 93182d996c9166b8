package iptables_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// Docker 28 drops whatever it has not published, before our chain. The rule in DOCKER-USER passes marked packets only, and
// only after the operator's rules and ours.
func TestServicesPassDockerUser(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		client, _ := container(t, s.namespace, 1)
		internal, _ := container(t, s.namespace, 2)
		container(t, s.namespace, 3)
		s.run("sysctl -q net.ipv4.ip_forward=1", "iptables -N DOCKER-USER", "iptables -A DOCKER-USER -j RETURN")
		s.apply(changes(netstate.Add, "network/2", parse(t, "inbound ipv4 br-2 nothing", "confine ipv4 br-2")...))
		s.run("iptables -I FORWARD -o br-3 -j DROP", "iptables -I FORWARD -j DOCKER-USER",
			"iptables -t nat -A PREROUTING -p tcp --dport 8080:8081 -j DNAT --to-destination 10.9.3.2:80",
			fmt.Sprintf("iptables -t mangle -A FORWARD -m conntrack --ctorigdstport 8080 -j MARK --set-xmark %s", netstate.ServiceMarkText))
		rules := iptables.DockerRules{Options: iptables.Options{Instance: instance, Run: s.do}}
		sync := func(services bool) string {
			t.Helper()
			if err := rules.Sync(t.Context(), func() (iptables.DockerAccepts, error) { return iptables.DockerAccepts{Services: services}, nil }); err != nil {
				t.Fatal(err)
			}
			return s.saved()
		}
		if first := sync(true); first != sync(true) || strings.Count(first, "published services") != 1 {
			t.Errorf("want one lasting rule:\n%s", first)
		}
		if ask(client, "tcp", "10.9.1.1:8080", kerneltest.Limit) == "" {
			t.Error("the service does not answer")
		}
		for what, got := range map[string]string{
			"a port that another program translates": ask(client, "tcp", "10.9.1.1:8081", silence),
			"the container's own address":            ask(client, "tcp", "10.9.3.2:80", silence),
			"the service, to an internal network,":   ask(internal, "tcp", "10.9.2.1:8080", silence),
		} {
			if got != "" {
				t.Errorf("%s answers %q", what, got)
			}
		}
		s.run("iptables -D DOCKER-USER -j RETURN", "iptables -A DOCKER-USER -i br-1 -j DROP")
		sync(true)
		if got := ask(client, "tcp", "10.9.1.1:8080", silence); got != "" {
			t.Errorf("despite the operator's appended rule, the service answers %q", got)
		}
		if saved := sync(false); strings.Contains(saved, "published services") {
			t.Errorf("without services:\n%s", saved)
		}
	})
}
