package iptables_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// Docker's rules, inserted before ours, let its containers reach only published ports in our networks.
func TestDockerStartsLast(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		s.run("sysctl -q net.ipv4.ip_forward=1", "iptables -N DOCKER", "iptables -N DOCKER-USER")
		container(t, s.namespace, 1)
		records := changes(netstate.Add, "network/1", parse(t, "inbound ipv4 br-1 published", "publish tcp 0.0.0.0:8080 to 10.9.1.2:80")...)
		s.apply(records)
		keepLead := func() string {
			t.Helper()
			s.observed()
			if err := s.filter.KeepLead(t.Context()); err != nil {
				t.Fatal(err)
			}
			return s.saved()
		}
		var foreign string
		leading := regexp.MustCompile(`-A FORWARD .*layout lead.* -j (\S+)LEAD`)
		for number := 2; number <= 3; number++ {
			var link string
			foreign, link = container(t, s.namespace, number)
			s.run("iptables -I FORWARD -i "+link+" ! -o "+link+" -j ACCEPT", "iptables -I FORWARD -o "+link+" -j DOCKER")
			if ask(foreign, "tcp", "10.9.1.2:80", kerneltest.Limit) == "" {
				t.Fatalf("%s: Docker's rule has no effect", link)
			}
			if first := keepLead(); first != keepLead() || strings.Count(first, "layout lead") != number || len(leading.FindAllString(first, -1)) != 1 {
				t.Errorf("%s: want one lasting jump in FORWARD, and one behind it for each bridge:\n%s", link, first)
			}
			if got := ask(foreign, "tcp", "10.9.1.2:80", silence); got != "" {
				t.Errorf("%s: an unpublished port answers %q", link, got)
			}
			if ask(foreign, "tcp", "10.9.1.1:8080", kerneltest.Limit) == "" {
				t.Errorf("%s: the published port does not answer", link)
			}
		}
		want := keepLead()
		jump := leading.FindStringSubmatch(want)
		misdirected := strings.NewReplacer("-A FORWARD", "-R FORWARD 1 -i br-3", ".LEAD", ".IN").Replace(jump[0])
		for _, change := range []string{"-D FORWARD 1", "-F " + jump[1] + "LEAD", misdirected} {
			s.restore("iptables", "*filter\n"+change+"\nCOMMIT\n")
			if got := keepLead(); got != want {
				t.Errorf("after iptables %s:\n%s", change, got)
			}
		}
		s.run("iptables -A DOCKER-USER -i br-3 -j ACCEPT")
		if ask(foreign, "tcp", "10.9.1.2:80", kerneltest.Limit) == "" {
			t.Error("the operator's exception has no effect")
		}
		if got := s.observed(); len(got) != len(records) {
			t.Errorf("beside the leading jumps, these are in force: %q", got)
		}
		if err := s.filter.Delete(t.Context()); err != nil || strings.Contains(s.saved(), "libnetwork") {
			t.Errorf("after Delete (%v):\n%s", err, s.saved())
		}
	})
}
