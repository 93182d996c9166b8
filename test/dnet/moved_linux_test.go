package dnet

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestContainerMoves has a container move to another host with its address, while a third host hears nothing of it:
// what is sent from there goes to the old host, and by it to the new one.
func TestContainerMoves(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	for i, network := range []string{"app", "clear"} {
		t.Run(network, func(t *testing.T) {
			hosts[0].dnet("network", "create", "--driver", "overlay", "--ipv6", "--internal", fmt.Sprint("--encrypt=", network == "app"),
				"--subnet", fmt.Sprintf("10.9.%d.0/24", i), "--subnet", fmt.Sprintf("fd09:%d::/64", i), network)
			wantMoved(t, network, []string{fmt.Sprintf("10.9.%d.77", i), fmt.Sprintf("fd09:%d::77", i)}, hosts[1], hosts[2], hosts[0])
		})
	}
}

// TestMulticast has containers of three hosts speak to all others, and to a group.
func TestMulticast(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	join := joinLine(t, hosts[0].dnet("cluster", "init"))
	var keys []string
	for i, m := range hosts {
		if i == 0 {
			m.dnet("network", "create", "--driver", "overlay", "--internal", "--opt", "multicast=true", "group")
		} else {
			m.dnet(join...)
		}
		name := fmt.Sprint("member", i)
		m.connect("group", name)
		keys = append(keys, m.dnet("sandbox", "key", name))
	}
	// Each datagram is sent once, and an attachment waits only briefly for slow hosts.
	for i, m := range hosts {
		m.await("the next host", func() error { return m.ping(fmt.Sprint("member", i), fmt.Sprint("member", (i+1)%len(hosts))) }, m.daemon.log)
	}
	wantHeardOnce(t, keys[0], keys[1:]...)
	wantHeardOnce(t, keys[2], keys[:2]...)
}

// connect makes a container in a network that another host may just have made.
func (m *machine) connect(network, container string, options ...string) {
	m.t.Helper()
	m.await("the network", func() error {
		_, err := m.try("network", "inspect", network)
		return err
	}, m.daemon.log)
	m.dnet("container", "create", container)
	m.dnet(append(append([]string{"network", "connect"}, options...), network, container)...)
}

// wantMoved moves a container with its addresses from one host to another, and asks for it from one that is late.
func wantMoved(t *testing.T, network string, addresses []string, late, from, to *machine) {
	moving := network + "-moves"
	late.connect(network, network+"-asks")
	to.connect(network, network+"-stays") // others take frames from hosts that have a container in the network
	from.connect(network, moving, "--ip", addresses[0], "--ip", addresses[1])
	key := late.dnet("sandbox", "key", network+"-asks")
	wantAnswers := func(when string) {
		t.Helper()
		for _, address := range addresses {
			out, err := exec.Command("nsenter", "--net="+key, "busybox", "ping", "-A", "-c", "200", "-w", "10", "-q", address).CombinedOutput()
			if err != nil || !strings.Contains(string(out), " 0% packet loss") {
				t.Errorf("%s: %v\n%s", when, err, out)
			}
		}
	}
	wantAnswers("before the move")
	address := netip.MustParseAddr(addresses[0]).As4()
	mac := append(net.HardwareAddr{0x02, 0x42}, address[:]...)
	// leads is where the late host sends frames for the container.
	leads := func() string {
		table := run(t, late.host, "bridge", "fdb", "show")
		return regexp.MustCompile(mac.String() + ` dev vx-\S+ dst \S+`).FindString(table)
	}
	old := leads()
	signal := func(s syscall.Signal) {
		if err := late.daemon.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	from.dnet("container", "rm", "--force", moving)
	to.connect(network, moving, "--ip", addresses[0], "--ip", addresses[1])
	wantAnswers("while a host does not know of the move")
	signal(syscall.SIGCONT)
	late.await("the news", func() error {
		if now := leads(); now == old {
			return fmt.Errorf("frames go by %s", now)
		}
		return nil
	}, late.daemon.log)
	wantAnswers("after the move")
}

// wantHeardOnce sends a datagram to all and one to a group from a container, which the others are to get once.
func wantHeardOnce(t *testing.T, sender string, others ...string) {
	t.Helper()
	mouth := kerneltest.NewTap(t, sender, "eth0")
	var ears []*kerneltest.Tap
	for _, other := range others {
		ears = append(ears, kerneltest.NewTap(t, other, "eth0"))
	}
	own := netip.AddrPortFrom(netip.AddrFrom4([4]byte(mouth.MAC[2:])), 5353) // the address is in the MAC address
	for _, to := range []struct {
		mac     netstate.MAC
		address string
	}{
		{netstate.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, "255.255.255.255:5353"},
		{netstate.MAC{0x01, 0x00, 0x5e, 0, 0, 0xfb}, "224.0.0.251:5353"},
	} {
		text := "who is there, asks " + own.String() + " " + to.address
		// The second datagram takes the same ways, and so arrives after any duplicate of the first.
		for _, payload := range []string{text, "that is all from " + own.String() + " " + to.address} {
			mouth.Send(kerneltest.Frame(to.mac, mouth.MAC, kerneltest.Datagram(own, netip.MustParseAddrPort(to.address), payload)))
			for range kerneltest.Poll(kerneltest.Limit) {
				if !slices.ContainsFunc(ears, func(ear *kerneltest.Tap) bool { return !ear.Saw(payload) }) {
					break
				}
			}
		}
		for i, ear := range ears {
			count := 0
			ear.Find(func(frame []byte) bool {
				if strings.Contains(string(frame), text) {
					count++
				}
				return false
			})
			if count != 1 {
				t.Errorf("container %d has heard %q %d times", i, text, count)
			}
		}
	}
}
