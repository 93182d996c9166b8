package engine_test

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// host runs a command line on the host.
func (l *fastLab) host(format string, arguments ...any) string {
	l.Helper()
	return l.run(l.config.HostNamespace, strings.Fields(fmt.Sprintf(format, arguments...))...)
}

// port returns the host's end of a container's veth pair, and its bridge.
func (l *fastLab) port(container string) (port, bridge string) {
	l.Helper()
	index := regexp.MustCompile(`eth0@if(\d+)`).FindStringSubmatch(l.run(l.all[container].Namespace(), "ip", "link", "show", "eth0"))[1]
	found := regexp.MustCompile(`(?m)^` + index + `: (\w+)@.* master (\S+)`).FindStringSubmatch(l.host("ip link"))
	return found[1], found[2]
}

// Frames on the fast path refresh no FDB entry. Once the learned entries are gone, the full path must still not flood.
func TestFastPathDoesNotFlood(t *testing.T) {
	l := newFastLab(t)
	l.add("c", "c")
	a, b, c := kerneltest.NewTap(t, l.all["a"].Namespace(), "eth0"), kerneltest.NewTap(t, l.all["b"].Namespace(), "eth0"), kerneltest.NewTap(t, l.all["c"].Namespace(), "eth0")
	port, bridge := l.port("b")
	source := uint16(7000)
	wantPrivate := func(when string) {
		t.Helper()
		source++ // a flow's first datagram takes the full path
		for family := range 2 {
			at := func(name string) netip.AddrPort { return netip.AddrPortFrom(l.all[name].Addresses()[family], source) }
			secret, last := fmt.Sprint("secret ", when, family), fmt.Sprint("last ", when, family)
			l.host("ip link set %s type bridge fdb_flush", bridge) // what aging does
			a.Send(kerneltest.Frame(b.MAC, a.MAC, kerneltest.Datagram(at("a"), at("b"), secret)), kerneltest.Frame(c.MAC, a.MAC, kerneltest.Datagram(at("a"), at("c"), last)))
			kerneltest.Await(l, "both datagrams arrive", func() bool { return b.Saw(secret) && c.Saw(last) })
			if c.Saw(secret) {
				t.Errorf("%s: a third container has read a datagram to %s", when, at("b"))
			}
		}
	}
	wantPrivate("at first")
	l.host("bridge fdb del %s dev %s master", b.MAC, port)
	kerneltest.Await(l, "the entry is back", func() bool { return strings.Contains(l.host("bridge fdb show dev %s", port), "static") })
	wantPrivate("after the entry was deleted")

	// Earlier releases left the entry to the bridge.
	l.Close()
	l.host("bridge fdb replace %s dev %s master dynamic", b.MAC, port)
	l.Engine = fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), l.config))
	wantPrivate("after an upgrade")
	if found := l.differences(true); found != "[]" {
		t.Errorf("a repair finds %s", found)
	}
}

// The commands are those of the guide. No repair runs.
func TestFastPathYieldsToOtherPrograms(t *testing.T) {
	l := newFastLab(t)
	port, _ := l.port("b")
	left := func() bool {
		return len(fixture.Must[map[string]netstate.FastPath](t)(l.FastPaths(t.Context()))[port].Addresses) == 0
	}
	for i, qdisc := range []string{"clsact", "ingress"} {
		tcp, udp := l.connect(uint16(7000 + i))
		l.wantPath("at first", true, tcp...)
		l.host("tc qdisc del dev %s clsact", port)
		kerneltest.Await(l, "the port leaves the fast path", left)
		l.host("tc qdisc add dev %s %s", port, qdisc)
		l.host("tc filter add dev %s ingress u32 match u32 0 0", port)
		later, _ := l.connect(uint16(7010 + i))
		l.wantPath("beside the qdisc "+qdisc, false, append(append(tcp, udp...), later...)...)
		if found := l.differences(true); found != "[]" {
			t.Errorf("beside the qdisc %s, a repair finds %s", qdisc, found)
		}
		l.host("tc qdisc del dev %s %s", port, qdisc)
		l.differences(false)
	}
	tcp, _ := l.connect(7020)
	l.wantPath("repaired", true, tcp...)
	l.host("tc filter del block %s", regexp.MustCompile(`ingress_block (\d+)`).FindStringSubmatch(l.host("tc qdisc"))[1])
	kerneltest.Await(l, "the port leaves the fast path", left)
	l.wantPath("without the program", false, tcp...)
}

// label gives a container one label, as a runtime would report it.
func (l *fastLab) label(container, key, value string) {
	sb := l.View().Sandboxes()[slices.IndexFunc(l.View().Sandboxes(), func(sb *cnm.Sandbox) bool { return sb.ContainerID == container })]
	fixture.OK(l.T, l.EditContainer(l.T.Context(), sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Labels = map[string]string{key: value}
	}))
}

// The label counts on the container as on the endpoint, and a runtime may report it after the container has started.
func TestFullPathLabel(t *testing.T) {
	l := newFastLab(t)
	tcp, udp := l.connect(7000)
	port, _ := l.port("b")
	for _, value := range []string{"true", "false"} {
		l.label("b", cnm.LabelFullPath, value)
		l.wantPath("with the label "+value, value == "false", append(tcp, udp...)...)
		if qdiscs := l.host("tc qdisc show dev %s", port); strings.Contains(qdiscs, "clsact") != (value == "false") {
			t.Errorf("with the label %s, the port has:\n%s", value, qdiscs)
		}
	}
}
