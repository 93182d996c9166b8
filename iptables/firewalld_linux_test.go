package iptables_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/docker/libnetwork/internal/kernel/firewalld"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/iptables"
)

const (
	firewalldName   = "org.fedoraproject.FirewallD1"
	firewalldObject = "/org/fedoraproject/FirewallD1"
)

// startBus runs a D-Bus daemon for the test, and returns its address.
func startBus(t *testing.T) string {
	t.Helper()
	config := filepath.Join(t.TempDir(), "bus.conf")
	check(t, os.WriteFile(config, []byte(`<busconfig><listen>unix:dir=/run</listen><auth>EXTERNAL</auth>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`), 0o600))
	daemon := exec.CommandContext(t.Context(), "dbus-daemon", "--nofork", "--print-address", "--config-file="+config)
	out, err := daemon.StdoutPipe()
	check(t, err, daemon.Start())
	t.Cleanup(func() { _ = daemon.Wait() }) // it reports that the context killed it
	address, err := bufio.NewReader(out).ReadString('\n')
	check(t, err)
	return strings.TrimSpace(address)
}

// fakeFirewalld serves a firewalld that has our zone and policy. It sends "+LINK" or "-LINK" for each change of the zone.
func fakeFirewalld(t *testing.T, address string, changes chan<- string) *dbus.Conn {
	t.Helper()
	conn, err := dbus.Connect(address, dbus.WithContext(t.Context()))
	check(t, err)
	names := func() ([]string, *dbus.Error) { return []string{firewalld.Zone, firewalld.Policy}, nil }
	change := func(sign string) func(string, string) (string, *dbus.Error) {
		return func(zone, link string) (string, *dbus.Error) {
			changes <- sign + link
			return zone, nil
		}
	}
	check(t,
		conn.ExportMethodTable(map[string]any{"getZoneNames": names, "getPolicyNames": names}, firewalldObject+"/config", firewalldName+".config"),
		conn.ExportMethodTable(map[string]any{"getPolicies": names}, firewalldObject, firewalldName+".policy"),
		conn.ExportMethodTable(map[string]any{"getZones": names, "changeZoneOfInterface": change("+"), "removeInterface": change("-")}, firewalldObject, firewalldName+".zone"))
	_, err = conn.RequestName(firewalldName, dbus.NameFlagDoNotQueue)
	check(t, err)
	return conn
}

func TestFirewalldReload(t *testing.T) {
	kerneltest.RequireRoot(t)
	address, events := startBus(t), make(chan string, 16)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
	conn := fakeFirewalld(t, address, events)
	expect := func(want string) {
		t.Helper()
		select {
		case got := <-events:
			if got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		case <-time.After(kerneltest.Limit):
			t.Fatalf("got nothing, want %q", want)
		}
	}

	check(t, iptables.FirewalldInit(), iptables.FirewalldInit())
	t.Cleanup(func() { check(t, iptables.ResetFirewalld()) })
	iptables.OnReloaded(func() { events <- "callback" })
	check(t, iptables.AddInterfaceFirewalld("br0"))
	expect("+br0")
	check(t, conn.Emit(firewalldObject, firewalldName+".Reloaded"))
	expect("+br0")
	expect("callback")
	check(t, iptables.DelInterfaceFirewalld("br0"))
	expect("-br0")
}
