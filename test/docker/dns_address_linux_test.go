package docker

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestDNSAddressOnTheHost covers the DNS server that Docker needs before version 28. A namespace behind docker0 plays the container.
func TestDNSAddressOnTheHost(t *testing.T) {
	const address = "172.17.0.1"
	s := &dnsSite{firewallSite: newFirewallSite(t)}
	s.manager = testhost.NewServiceManager(t, s.folder)
	container := s.Uplink(t, "docker0", []string{address}, []string{"172.17.0.2"})
	var resolver net.PacketConn
	ok(t, kerneltest.Do(s.Host, func() (err error) { resolver, err = net.ListenPacket("udp4", ":53"); return err }))

	var out []byte
	setup := exec.Command(s.dnet, "setup", "docker", "--dry-run", "--dns", address)
	setup.Env = append(setup.Environ(), "DOCKER_HOST=unix://"+s.folder+"/d.sock")
	if err := kerneltest.Do(s.Host, func() (err error) { out, err = setup.CombinedOutput(); return err }); err == nil || !strings.Contains(string(out), "uses port 53") {
		t.Errorf("setup accepts a port that is taken: %v\n%s", err, out)
	}
	s.startManaged("--dns", address)
	s.await("doctor to report the port", func() error { return s.says("cannot serve DNS at "+address, "doctor") })
	ok(t, resolver.Close())
	s.await("the daemon to bind the port and store its sockets", func() error {
		if names := s.manager.Names(); len(names) != 2 {
			return fmt.Errorf("kept are %q", names)
		}
		return nil
	})
	s.dnetDo("network", "create", "app")
	s.dnetDo("container", "create", "db")
	s.dnetDo("network", "connect", "app", "db")

	const wall = "nft 'table inet wall; delete table inet wall; table inet wall { chain in { type filter hook input priority 0; policy drop; %s; }; }'"
	for rules, finding := range map[string]string{"ip saddr 172.16.0.0/12 accept": "", "meta mark 7 accept": "may drop"} {
		s.sh(s.Host, fmt.Sprintf(wall, rules))
		if out, _ := s.tryDnet("doctor"); strings.Contains(out, "the DNS queries") != (finding != "") || !strings.Contains(out, finding) {
			t.Errorf("with the rule %q, doctor says:\n%s", rules, out)
		}
	}
	s.sh(s.Host, fmt.Sprintf(wall, "iif lo accept; ct state established,related accept; ip protocol icmp accept; ip saddr 198.51.100.0/24 accept; tcp dport 22 accept"))
	s.await("doctor to report the firewall", func() error { return s.says("drops the DNS queries of Docker's containers", "doctor") })
	var fixed string
	ok(t, kerneltest.Do(s.Host, func() error { fixed, _ = s.tryDnet("doctor", "--fix"); return nil })) // other findings set the exit status
	if s.says("drops the DNS queries", "doctor") == nil {
		t.Fatalf("doctor --fix leaves port 53 closed:\n%s", fixed)
	}
	kerneltest.Serve(t, s.Host, "host", 80)
	s.wantNoWeb(container, address+":80")

	s.end(&s.dnetd, syscall.SIGKILL)
	var conn *dns.Conn
	ok(t, kerneltest.Do(container, func() (err error) { conn, err = dns.Dial("udp", address+":53"); return err }))
	ok(t, conn.WriteMsg(new(dns.Msg).SetQuestion("db.app.", dns.TypeA)))
	s.startManaged("--dns", address)
	ok(t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
	reply, err := conn.ReadMsg()
	if err = errors.Join(err, conn.Close()); err != nil || len(reply.Answer) != 1 {
		t.Errorf("a query during the restart got %v, %v", reply, err)
	}

	s.sh(s.Host, "ip address flush dev docker0; ip address add 10.201.0.1/24 dev docker0")
	ok(t, s.says("the host does not have the daemon's DNS address "+address, "doctor"))

	// With "bridge": "none", Docker deletes docker0. doctor can tell that from a boot only because Docker's other bridges
	// and its chains exist.
	const noBridge = "Docker has no docker0"
	for script, reported := range map[string]bool{
		"true": false,
		"ip link add br-0123456789ab up type bridge; ip address add 172.18.0.1/16 dev br-0123456789ab": true,
		"nft 'table ip docker { chain DOCKER {}; }'":                                                   true,
	} {
		s.sh(s.Host, "ip link del docker0 || true; ip link del br-0123456789ab || true; nft delete table ip docker || true; "+script)
		if out, _ := s.tryDnet("doctor"); strings.Contains(out, noBridge) != reported {
			t.Errorf("after %q, doctor says:\n%s", script, out)
		}
	}
}
