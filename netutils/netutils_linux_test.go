package netutils_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/netutils"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// link makes a bridge, which is up, in the namespace of the tests.
func link(t *testing.T, name string, addresses ...string) {
	t.Helper()
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}
	err := netlink.LinkAdd(bridge)
	t.Cleanup(func() { _ = netlink.LinkDel(bridge) })
	for _, address := range addresses {
		err = errors.Join(err, netlink.AddrAdd(bridge, &netlink.Addr{IPNet: subnet(t, address)}))
	}
	if err := errors.Join(err, netlink.LinkSetUp(bridge)); err != nil {
		t.Fatal(err)
	}
}

// resolvConf puts another file in the place of the host's, in the mount namespace of the tests.
func resolvConf(t *testing.T, content string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(path, "/etc/resolv.conf", "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount("/etc/resolv.conf", syscall.MNT_DETACH) })
}

func TestElectInterfaceAddresses(t *testing.T) {
	kerneltest.RequireRoot(t)
	resolvConf(t, "nameserver 172.18.0.1\n")
	link(t, "br-a", "172.17.5.1/24", "172.17.6.1/24", "2001:db8::1/64")
	link(t, "br-b")
	for name, want := range map[string]string{
		"br-a": "[172.17.5.1/24 172.17.6.1/24]", "br-b": "[172.19.0.0/16]", "missing": "[172.19.0.0/16]",
	} {
		v4, v6, err := netutils.ElectInterfaceAddresses(name)
		if got := fmt.Sprint(v4); err != nil || got != want || (name == "br-a" && v6[0].String() != "2001:db8::1/64") || (name == "missing" && v6 != nil) {
			t.Errorf("%s: got %v, %v, error %v, want %s", name, v4, v6, err, want)
		}
	}
	first, others, err := netutils.GetIfaceAddr("br-a")
	if err != nil || first.String() != "172.17.5.1/24" || len(others) != 2 { // with the link-local one
		t.Errorf("got %v, %v, %v", first, others, err)
	}
	for _, name := range []string{"br-b", "missing"} {
		if address, _, err := netutils.GetIfaceAddr(name); err == nil {
			t.Errorf("%s: got %v", name, address)
		}
	}
	if got, err := netutils.FindAvailableNetwork([]*net.IPNet{subnet(t, "172.17.0.0/16"), subnet(t, "172.18.0.0/16")}); err == nil {
		t.Errorf("got %v", got)
	}
	if err := netutils.CheckRouteOverlaps(subnet(t, "172.17.6.128/25")); !errors.Is(err, netutils.ErrNetworkOverlaps) {
		t.Errorf("got %v", err)
	}
	if err := netutils.CheckRouteOverlaps(subnet(t, "172.17.7.0/24")); err != nil {
		t.Errorf("got %v", err)
	}
}

func TestGenerateIfaceName(t *testing.T) {
	kerneltest.RequireRoot(t)
	handle, err := netlink.NewHandle()
	if err != nil {
		t.Fatal(err)
	}
	defer handle.Close()
	for _, of := range []*netlink.Handle{nil, handle} {
		if name, err := netutils.GenerateIfaceName(of, "veth", 7); err != nil || len(name) != 11 {
			t.Errorf("got %q, %v", name, err)
		}
		if name, err := netutils.GenerateIfaceName(of, "lo", 0); err == nil {
			t.Errorf("got %q, which is taken", name)
		}
	}
}
