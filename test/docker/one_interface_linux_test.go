package docker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestOneInterfaceMTUOfDockerContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	s.dnetDo("network", "create", "--driver", "overlay", "--ipv6", "--opt", "encrypted=false", "--opt", "one_interface=true", "single")
	s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network=single", "single")
	s.dnetDo("--host", s.farDaemon, "network", "connect", "single", "far")
	peers := []string{fixture.LookUp(t, s.farNamespace, "far.single", dns.TypeA), fixture.LookUp(t, s.farNamespace, "far.single", dns.TypeAAAA)}
	namespaces := []string{s.box("started", "--network", "single"), s.box("connected", "--network", "back")}
	s.dockerDo("network", "connect", "single", "connected")

	wantOverlayMTU := func(mtu int) {
		for _, namespace := range append(namespaces, s.farNamespace) { // each host notices a new MTU by itself
			s.await("two routes of each family with the overlay's MTU", func() error {
				if routes := fixture.Run(t, namespace, "ip", "route", "show", "table", "all"); strings.Count(routes, fmt.Sprint("mtu ", mtu)) != 4 {
					return fmt.Errorf("want the MTU %d in\n%s", mtu, routes)
				}
				return nil
			})
		}
		s.dnetDo("cluster", "wait")
		for _, namespace := range namespaces {
			for _, peer := range peers {
				s.sh(namespace, fmt.Sprint("busybox ping -c 1 -W 20 -s ", 3*mtu, " ", peer))
			}
		}
	}
	wantOverlayMTU(1450)
	for _, namespace := range namespaces {
		s.sh(namespace, "busybox ping -c 1 -W 20 -s 1472 "+kerneltest.NeighborIPv4+" && busybox ping -c 1 -W 20 -s 1452 "+kerneltest.NeighborIPv6)
	}
	if s.says("small packets", "doctor") == nil {
		t.Error("doctor takes the interface's MTU for the overlay's")
	}
	s.sh(s.Host, "ip link set "+kerneltest.LanLink+" mtu 1400")
	wantOverlayMTU(1350)
}

// Policies must hold from a container's first instruction on, however many interfaces it has.
func TestPoliciesHoldFromTheStart(t *testing.T) {
	s := newGatewaySite(t)
	kerneltest.Serve(t, s.Neighbor, "allowed", 7000)
	kerneltest.Serve(t, s.Neighbor, "forbidden", 7001)

	for name, option := range map[string]string{"dual": "one_interface=false", "single": "one_interface=true"} {
		s.dnetDo("network", "create", "--driver", "overlay", "--opt", option, "--opt", "multicast=true", name)
		s.dockerDo("network", "create", "-d", "cluster", "--ipam-driver", "null", "-o", "network="+name, name)
		s.dnetDo("policy", "create", "in."+name, "--to", "role=db", "--from", "none")
		s.dnetDo("policy", "create", "out."+name, "--egress", "--for", "role=db", "--allow", kerneltest.NeighborIPv4+":7000")

		ctx, cancel := context.WithCancel(t.Context())
		var knocks sync.WaitGroup
		for _, host := range []string{kerneltest.HostIPv4, hostIPv6} {
			knocks.Go(func() { s.knock(ctx, host+":9000") })
		}
		out, err := s.tryDocker("run", "--rm", "--network", name, "--label", "role=db", "--publish", "9000:80", image, "sh", "-c",
			`httpd -p 80 -h /; busybox nc -w 2 $0 7001 </dev/null; busybox nc -w 20 $0 7000 </dev/null`, kerneltest.NeighborIPv4)
		cancel()
		knocks.Wait()
		if strings.Contains(out, "forbidden") || !strings.Contains(out, "allowed") {
			t.Errorf("on network %s, the container hears %q: %v", name, out, err)
		}

		s.run("open", "--network", name, "--publish", "9000:80")
		s.awaitWeb(s.Neighbor, kerneltest.HostIPv4+":9000", "open")
		s.dockerDo("rm", "--force", "open")
	}
}
