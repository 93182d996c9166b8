package iptables_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// Each new connection passes DOCKER-USER once, whichever program's rules come first, and ours never miss it.
func TestOperatorsChainIsPassedOnce(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		ours, _ := container(t, s.namespace, 1)
		dockers, _ := container(t, s.namespace, 2)
		outside, link := container(t, s.namespace, 3)
		s.run("ip link set "+link+" down", "ip link set "+link+" name uplink up", "sysctl -q net.ipv4.ip_forward=1",
			"iptables -N DOCKER-USER", "iptables -A DOCKER-USER -p tcp --syn")
		records := changes(netstate.Add, "network/1", parse(t, "inbound ipv4 br-1 published", "publish tcp 0.0.0.0:8080 to 10.9.1.2:80")...)

		keepLead := func() {
			t.Helper()
			s.observed()
			if err := s.filter.KeepLead(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		type path struct{ name, from, to string }
		toOurs, fromOurs := path{"to our port", outside, "10.9.3.1:8080"}, path{"from our network", ours, "10.9.3.2:80"}
		all := []path{toOurs, fromOurs, {"from Docker's network", dockers, "10.9.3.2:80"}, {"from Docker's network to our port", dockers, "10.9.1.1:8080"}}
		counter := regexp.MustCompile(`-c (\d+) `)
		wantPasses := func(when, want string, paths ...path) {
			t.Helper()
			for _, p := range paths {
				s.run("iptables -Z DOCKER-USER")
				answer := ask(p.from, "tcp", p.to, kerneltest.Limit)
				rules, err := s.try("", "iptables", "-v", "-S", "DOCKER-USER")
				if got := counter.FindStringSubmatch(rules); answer == "" || got == nil || got[1] != want {
					t.Errorf("%s, %s: the answer is %q, want %s passes: %s%v\n%s", when, p.name, answer, want, rules, err, s.saved("iptables"))
				}
			}
		}
		const deleteJump, insertJump = "iptables -D FORWARD -j DOCKER-USER", "iptables -I FORWARD -j DOCKER-USER"

		s.apply(records)
		wantPasses("without Docker", "1", all...)

		s.run("iptables -N DOCKER", "iptables -N DOCKER-FORWARD", "iptables -A DOCKER -o br-2 -j DROP",
			"iptables -A DOCKER-FORWARD -m conntrack --ctstate ESTABLISHED -o br-2 -j ACCEPT",
			"iptables -A DOCKER-FORWARD -o br-2 -j DOCKER", "iptables -A DOCKER-FORWARD -i br-2 -j ACCEPT",
			"iptables -A FORWARD -j DOCKER-USER", "iptables -A FORWARD -j DOCKER-FORWARD")
		keepLead()
		wantPasses("before Docker's rules", "1", all...)

		for range 2 { // dockerd restarts
			s.run("iptables -D FORWARD -j DOCKER-FORWARD", "iptables -I FORWARD -j DOCKER-FORWARD", deleteJump)
			wantPasses("while Docker's jump is missing", "1", toOurs, fromOurs)

			s.run(insertJump)
			keepLead()
			before := s.saved()
			if keepLead(); s.saved() != before {
				t.Errorf("the rules do not settle:\n%s\nthen:\n%s", before, s.saved())
			}
			wantPasses("behind Docker's rules", "1", all...)
			if got := ask(ours, "tcp", "10.9.2.2:80", silence); got != "" {
				t.Errorf("past Docker's rules, an unpublished port answers %q", got)
			}
		}

		// The shortcut skips no rule of the operator's in FORWARD.
		s.run("iptables -I FORWARD -i uplink -p tcp --syn -j DROP", deleteJump, insertJump)
		keepLead()
		if got := ask(toOurs.from, "tcp", toOurs.to, silence); got != "" {
			t.Errorf("despite the operator's rule in FORWARD, our port answers %q", got)
		}

		s.run("iptables -D FORWARD -i uplink -p tcp --syn -j DROP", deleteJump, "iptables -D FORWARD -j DOCKER-FORWARD")
		keepLead()
		wantPasses("without Docker again", "1", all...)

		s.run(insertJump)
		keepLead()
		if err := s.filter.Delete(t.Context()); err != nil || strings.Contains(s.saved(), "libnetwork") {
			t.Errorf("after Delete (%v):\n%s", err, s.saved())
		}
	})
}
