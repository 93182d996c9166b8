package overlay_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

func reaches(from libnetwork.Sandbox, to netip.Addr) bool {
	return kerneltest.PingWithin(from.Key(), to, 300*time.Millisecond) == nil
}

// TestOverlay: containers on several hosts are on one segment, whatever hosts restart, and when they leave, nothing
// leads there any more.
func TestOverlay(t *testing.T) {
	h := fixture.NewHosts(t, 3)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	open := func(i int) libnetwork.NetworkController {
		return h.Open(i, config.OptionDiscoveryAddress(addresses[i]))
	}
	hosts := []libnetwork.NetworkController{open(0), open(1), open(2)}
	web := fixture.Must[libnetwork.Network](t)(hosts[0].NewNetwork("overlay", "web", "", libnetwork.NetworkOptionEnableIPv6(true)))
	var sandboxes []libnetwork.Sandbox
	var endpoints []libnetwork.Endpoint
	for i, c := range hosts {
		sb, ep := fixture.Place(t, c, h.Network(c, web.Name()), fmt.Sprint("c", i))
		sandboxes, endpoints = append(sandboxes, sb), append(endpoints, ep)
	}
	all := func(when string) {
		t.Helper()
		for i, from := range sandboxes {
			for _, to := range endpoints {
				for _, address := range fixture.BothAddresses(to) {
					fixture.Eventually(t, fmt.Sprintf("c%d reaches %s %s", i, address, when), func() bool { return reaches(from, address) })
				}
			}
		}
	}
	all("at first")

	// A host without its daemon goes on, and so it does when the next one comes.
	forwards := func() string {
		return fixture.Run(t, h.Each[1].Host, "bridge", "fdb", "show", "dev", "vx-"+web.ID()[:12])
	}
	before := forwards()
	if strings.Count(before, "dst 192.0.2.") != 2 {
		t.Errorf("the second host forwards by\n%s", before)
	}
	hosts[1].Stop()
	all("without a daemon")
	hosts[1] = open(1)
	if after := forwards(); after != before {
		t.Errorf("a restart changed\n%s\nto\n%s", before, after)
	}
	sandboxes[1] = fixture.Must[libnetwork.Sandbox](t)(hosts[1].SandboxByID(sandboxes[1].ID()))
	fixture.WantNoDifference(t, hosts[1])

	// What is deleted by hand comes back, and what has left goes.
	for _, remove := range []string{
		"bridge fdb del " + endpoints[0].Info().Iface().MacAddress().String() + " dev vx-" + web.ID()[:12] + " self master",
		"ip neighbor del " + fixture.Address(endpoints[0]).String() + " dev br-" + web.ID()[:12],
	} {
		words := strings.Fields(remove)
		neighbors := func() string {
			text := forwards() + fixture.Run(t, h.Each[1].Host, "ip", "neighbor", "show", "nud", "permanent", "dev", "br-"+web.ID()[:12])
			return strings.Join(slices.Sorted(strings.Lines(text)), "")
		}
		before, begin := neighbors(), time.Now()
		fixture.Run(t, h.Each[1].Host, words[0], words[1:]...)
		fixture.Eventually(t, "it is back after "+remove, func() bool { return neighbors() == before })
		t.Logf("%s: back after %v", remove, time.Since(begin).Round(time.Millisecond))
	}
	all("after entries were deleted")
	gone := fixture.Address(endpoints[0])
	fixture.OK(t, sandboxes[0].Delete())
	fixture.Eventually(t, "the second host forgets the container that has gone", func() bool { return strings.Count(forwards(), "dst 192.0.2.") == 1 })
	if reaches(sandboxes[1], gone) {
		t.Error("a container that has gone answers")
	}
	fixture.OK(t, sandboxes[1].Delete())
	fixture.OK(t, sandboxes[2].Delete())
	fixture.OK(t, web.Delete())
	for i, c := range hosts {
		fixture.Eventually(t, fmt.Sprintf("host %d has no network web", i), func() bool { _, err := c.NetworkByName("web"); return err != nil })
		fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("docker_gwbridge6")).Delete())
	}
	h.WantEmpty()
}

// TestForeignFrames: neither a machine on the wire that is no host of a network can send into it, nor a container of
// another network, whose packets leave with the address of a host.
func TestForeignFrames(t *testing.T) {
	h := fixture.NewHosts(t, 2)
	h.Etcd = storeserver.Etcd(t, nil)
	addresses := h.Underlay()
	near := h.Open(0, config.OptionDiscoveryAddress(addresses[0]))
	web := fixture.Must[libnetwork.Network](t)(near.NewNetwork("overlay", "web", "", fixture.Subnet("10.9.0.0/24", "")))
	sb, victim := fixture.Place(t, near, web, "victim")
	tunnel := fixture.Must[string](t)(tunnelID(fixture.Run(t, h.Each[0].Host, "ip", "-d", "link", "show", "vx-"+web.ID()[:12])))
	forger := func(namespace string) func() bool {
		for _, command := range []string{
			"ip link add vx0 type vxlan id " + tunnel + " dstport 4788 nolearning",
			"ip address add 10.9.0.99/24 dev vx0", "ip link set vx0 up",
			"ip neighbor add " + fixture.Address(victim).String() + " lladdr " + victim.Info().Iface().MacAddress().String() + " dev vx0",
			"bridge fdb add " + victim.Info().Iface().MacAddress().String() + " dev vx0 dst " + addresses[0],
		} {
			words := strings.Fields(command)
			fixture.Run(t, namespace, words[0], words[1:]...)
		}
		return func() bool { return arrives(t, namespace, sb.Key(), fixture.Address(victim)) }
	}

	// wantDropped also takes the rules away that drop the frames, again and again, since the daemon puts them back.
	wantDropped := func(t *testing.T, sends func() bool, host string) {
		t.Helper()
		if sends() {
			t.Error("a forged datagram is in the container")
		}
		fixture.Eventually(t, "without the rules the datagram arrives", func() bool {
			deleteGuard(t, host)
			return sends()
		})
	}
	t.Run("of a machine", func(t *testing.T) {
		wantDropped(t, forger(h.Each[1].Host), h.Each[0].Host)
		fixture.Run(t, h.Each[1].Host, "ip", "link", "delete", "vx0")
	})
	t.Run("of a container", func(t *testing.T) {
		far := h.Open(1, config.OptionDiscoveryAddress(addresses[1]))
		member, _ := fixture.Place(t, far, h.Network(far, "web"), "member")
		fixture.Eventually(t, "the hosts know each other", func() bool { return reaches(member, fixture.Address(victim)) })
		lan := fixture.Must[libnetwork.Network](t)(far.NewNetwork("bridge", "lan", "", fixture.Subnet("10.8.0.0/24", "")))
		hostile, _ := fixture.Place(t, far, lan, "hostile")
		wantDropped(t, forger(hostile.Key()), h.Each[1].Host)
		fixture.OK(t, hostile.Delete())
		fixture.OK(t, member.Delete())
	})
	fixture.OK(t, sb.Delete())
	fixture.OK(t, web.Delete())
}

// arrives reports whether a datagram gets from one namespace to an address in the other.
func arrives(t *testing.T, from, to string, address netip.Addr) bool {
	t.Helper()
	var inside net.PacketConn
	fixture.OK(t, kerneltest.Do(to, func() (err error) {
		inside, err = net.ListenPacket("udp4", ":7")
		return err
	}))
	defer inside.Close() //nolint:errcheck // nothing was written
	fixture.OK(t, kerneltest.Do(from, func() error {
		conn, err := net.Dial("udp4", address.String()+":7")
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte("forged"))
		return errors.Join(err, conn.Close())
	}))
	fixture.OK(t, inside.SetReadDeadline(time.Now().Add(300*time.Millisecond)))
	_, _, err := inside.ReadFrom(make([]byte, 10))
	return err == nil
}

// deleteGuard takes away the host's rules that say who may send what.
func deleteGuard(t *testing.T, host string) {
	t.Helper()
	for _, table := range strings.Split(strings.TrimSpace(fixture.Run(t, host, "nft", "list", "tables")), "\n") {
		if strings.HasSuffix(table, "-guard") {
			fixture.Run(t, host, "nft", append([]string{"delete"}, strings.Fields(table)...)...)
		}
	}
}

// tunnelID finds the number of a tunnel in what ip shows of it.
func tunnelID(shown string) (string, error) {
	_, after, found := strings.Cut(shown, "vxlan id ")
	if !found {
		return "", fmt.Errorf("no tunnel in %s", shown)
	}
	id, _, _ := strings.Cut(after, " ")
	return id, nil
}
