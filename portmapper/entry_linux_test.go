package portmapper_test

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/iptables"
	"github.com/docker/libnetwork/portmapper"
)

func TestForwardingTableEntry(t *testing.T) {
	lan, _ := host(t)
	kerneltest.Serve(t, lan.Host, "host", 8080)
	mapper, hostIP := portmapper.New(""), net.ParseIP(kerneltest.HostIPv4)
	expect := func(want string) {
		t.Helper()
		if got, err := kerneltest.Ask(lan.Neighbor, "tcp", kerneltest.HostIPv4+":8080", kerneltest.Limit); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("got %q, %v; want an answer of %q", got, err, want)
		}
	}
	in(t, lan.Host, func() error {
		nat, err := iptables.NewChain("DOCKER", iptables.Nat, false)
		_, err2 := iptables.NewChain("DOCKER", iptables.Filter, false)
		if err := errors.Join(err, err2, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)); err != nil {
			return err
		}
		mapper.SetIptablesChain(nat, link)
		return errors.Join(iptables.ProgramChain(nat, link, false, true), mapper.AppendForwardingTableEntry("tcp", hostIP, 8080, containerIP, 80))
	})
	expect("web")
	in(t, lan.Host, func() error { return mapper.DeleteForwardingTableEntry("tcp", hostIP, 8080, containerIP, 80) })
	expect("host")
}
