package portmapper_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/iptables"
	"github.com/docker/libnetwork/portallocator"
	"github.com/docker/libnetwork/portmapper"
	"github.com/docker/libnetwork/types"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

const (
	link        = "ctr0" // to the container
	containerIP = "10.5.0.2"
)

// host is a host that forwards nothing by itself, with a container in which a server answers on port 80.
func host(t *testing.T) (lan *kerneltest.Lan, container string) {
	t.Helper()
	kerneltest.RequireRoot(t)
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip(err)
	}
	lan = kerneltest.NewLan(t)
	container = lan.Uplink(t, link, []string{"10.5.0.1"}, []string{containerIP})
	lan.Route(t, container, "0.0.0.0/0", "10.5.0.1", "eth0")
	kerneltest.Serve(t, container, "web", 80)
	return lan, container
}

// in runs a function in a namespace.
func in(t *testing.T, namespace string, fn func() error) {
	t.Helper()
	if err := kerneltest.Do(namespace, fn); err != nil {
		t.Fatal(err)
	}
}

func TestPublish(t *testing.T) {
	lan, _ := host(t)
	mapper := portmapper.NewWithPortAllocator(&portallocator.PortAllocator{Begin: 20000, End: 20010}, "")
	var ports []net.Addr
	in(t, lan.Host, func() error {
		if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
			return err
		}
		nat, err := iptables.NewChain("DOCKER", iptables.Nat, false)
		filter, err2 := iptables.NewChain("DOCKER", iptables.Filter, false)
		if err := errors.Join(err, err2, iptables.SetDefaultPolicy(iptables.Filter, "FORWARD", iptables.Drop)); err != nil {
			return err
		}
		for _, chain := range []*iptables.ChainInfo{nat, filter} {
			if err := iptables.ProgramChain(chain, link, false, true); err != nil {
				return err
			}
		}
		if err := iptables.ProgramRule(iptables.Filter, "FORWARD", iptables.Append, []string{"-i", link, "-j", "ACCEPT"}); err != nil {
			return err
		}
		mapper.SetIptablesChain(nat, link)
		for _, container := range []net.Addr{&net.TCPAddr{IP: net.ParseIP(containerIP), Port: 80}, &net.UDPAddr{IP: net.ParseIP(containerIP), Port: 80}} {
			for _, relay := range []bool{false, true} {
				port, err := mapper.Map(container, nil, 0, relay)
				if err != nil {
					return err
				}
				ports = append(ports, port)
			}
		}
		return nil
	})
	ask := func(port net.Addr, limit time.Duration) string {
		_, number, _ := net.SplitHostPort(port.String())
		answer, err := kerneltest.Ask(lan.Neighbor, port.Network(), net.JoinHostPort(kerneltest.HostIPv4, number), limit)
		if err != nil {
			return "error"
		}
		return answer
	}
	for i, port := range ports {
		if want := fmt.Sprintf("0.0.0.0:%d", 20000+i%2); port.String() != want {
			t.Errorf("port %s, want %s", port, want)
		}
		if got := ask(port, kerneltest.Limit); got != "web "+kerneltest.NeighborIPv4 {
			t.Errorf("%s %s: %s", port.Network(), port, got)
		}
	}
	in(t, lan.Host, func() error {
		// Another program has removed all rules of the chain.
		err := iptables.RawCombinedOutput("-t", "nat", "-F", "DOCKER")
		mapper.ReMapAll()
		return err
	})
	if got := ask(ports[0], kerneltest.Limit); got != "web "+kerneltest.NeighborIPv4 {
		t.Errorf("after ReMapAll: %s", got)
	}
	in(t, lan.Host, func() (err error) {
		for _, port := range ports {
			err = errors.Join(err, mapper.Unmap(port))
			if !errors.Is(mapper.Unmap(port), portmapper.ErrPortNotMapped) {
				t.Errorf("%s: unmapped twice", port)
			}
		}
		rules, rulesErr := exec.Command("iptables-save").CombinedOutput()
		if strings.Contains(string(rules), containerIP) {
			t.Errorf("rules are left:\n%s", rules)
		}
		return errors.Join(err, rulesErr)
	})
	if got := ask(ports[0], time.Second); got != "error" {
		t.Errorf("the port is published no more, but %s answers", got)
	}
}

// TestRelay is about ports of the host that no rule leads away: the namespace of this process is the host.
func TestRelay(t *testing.T) {
	kerneltest.RequireRoot(t)
	stop, err := kerneltest.StartServer("", "web", "127.0.0.2:80")
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	mapper := portmapper.New("")
	for _, container := range []net.Addr{&net.TCPAddr{IP: net.IPv4(127, 0, 0, 2), Port: 80}, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2), Port: 80}} {
		for relay, want := range map[bool]string{true: "web 127.0.0.1", false: ""} {
			port, err := mapper.Map(container, net.IPv4(127, 0, 0, 1), 0, relay)
			if err != nil {
				t.Fatal(err)
			}
			limit := time.Second
			if relay {
				limit = kerneltest.Limit
			}
			if got, _ := kerneltest.Ask("", port.Network(), port.String(), limit); got != want {
				t.Errorf("%s port %s, relay %t: got %q, want %q", port.Network(), port, relay, got, want)
			}
			if err := mapper.Unmap(port); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	kerneltest.RequireRoot(t)
	allocator := &portallocator.PortAllocator{Begin: 20000, End: 20000}
	mapper := portmapper.NewWithPortAllocator(allocator, "")
	local := net.IPv4(127, 0, 0, 1)
	in(t, kerneltest.NewNamespace(t), func() error {
		taken, err := net.Listen("tcp", "127.0.0.1:8080")
		if err != nil {
			return err
		}
		defer taken.Close() //nolint:errcheck // a listener
		web := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 80}
		for _, relay := range []bool{true, false} {
			if port, err := mapper.Map(web, local, 8080, relay); err == nil {
				t.Errorf("relay %t: port %s is in use, and was given out", relay, port)
			}
		}
		if port, err := allocator.RequestPort(local, "tcp", 8080); err != nil {
			t.Errorf("the failure has left port %d allocated: %v", port, err)
		}
		if _, err := mapper.Map(web, local, 8080, false); !errors.As(err, new(portallocator.ErrPortAlreadyAllocated)) {
			t.Errorf("an allocated port: %v", err)
		}
		for address, want := range map[net.Addr]error{
			&net.IPAddr{IP: local}: portmapper.ErrUnknownBackendAddressType, &types.SCTPAddr{Port: 80}: portmapper.ErrSCTPAddrNoIP,
		} {
			if _, err := mapper.Map(address, local, 0, false); !errors.Is(err, want) {
				t.Errorf("%T: %v", address, err)
			}
		}
		if _, err := mapper.Map(&types.SCTPAddr{IP: local, Port: 80}, local, 0, true); err == nil {
			t.Error("SCTP is relayed")
		}
		port, err := mapper.Map(&types.SCTPAddr{IP: local, Port: 80}, local, 0, false)
		if err != nil || port.Network() != "sctp" {
			t.Errorf("SCTP: %v, %v", port, err)
		}
		return nil
	})
}
