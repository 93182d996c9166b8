package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// configuredHost is a host on a LAN, with a dual-stack bridge network.
type configuredHost struct {
	*kerneltest.Lan
	engine  *engine.Engine
	network *engine.Network
}

// openConfigured opens an engine as the daemon does, with the given [dnet] table. IP forwarding
// starts out disabled.
func openConfigured(t *testing.T, table string) *configuredHost {
	t.Helper()
	kerneltest.RequireRoot(t)
	lan, dir := kerneltest.NewLan(t), t.TempDir()
	shell(t, lan.Host, "ip link set lo up; sysctl -w net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0")
	path := filepath.Join(dir, "libnetwork.toml")
	text := fmt.Appendf(nil, "[daemon]\ndatadir = %q\nexecroot = %q\nhostnamespace = %q\n[dnet]\n%s\n", dir, filepath.Join(dir, "run"), lan.Host, table)
	ok(t, os.WriteFile(path, text, 0o600))
	file, err := configfile.Read(path)
	ok(t, err)
	e, err := Open(t.Context(), file, nil)
	ok(t, err)
	t.Cleanup(func() { e.Close() })
	n, err := e.EnsureNetwork(t.Context(), "web", engine.WithIPv6())
	ok(t, err)
	return &configuredHost{lan, e, n}
}

// serve starts a container that answers on port 80, and returns its namespace.
func (h *configuredHost) serve(t *testing.T, ports ...string) string {
	t.Helper()
	c, err := h.engine.AddContainer(t.Context(), "www", engine.WithNetwork(h.network), engine.Publish(ports...))
	ok(t, err)
	t.Cleanup(func() { ok(t, c.Delete(context.Background())) })
	kerneltest.Serve(t, c.Namespace(), "www", 80)
	return c.Namespace()
}

// seenAs connects from a namespace and returns the source address that the server saw.
func seenAs(t *testing.T, from, address string) string {
	t.Helper()
	answer, err := kerneltest.Ask(from, "tcp", address, kerneltest.Limit)
	ok(t, err)
	_, source, _ := strings.Cut(answer, " ")
	return source
}

func TestDefaultBindingIP(t *testing.T) {
	h := openConfigured(t, `defaultbindingip = "127.0.0.1"`)
	h.serve(t, "8080:80", "0.0.0.0:8081:80")
	seenAs(t, h.Host, "127.0.0.1:8080")
	seenAs(t, h.Neighbor, kerneltest.HostIPv4+":8081")
	for _, address := range []string{kerneltest.HostIPv4 + ":8080", "[" + kerneltest.HostIPv6 + "]:8080"} {
		if answer, err := kerneltest.Ask(h.Neighbor, "tcp", address, time.Second); err == nil {
			t.Errorf("the neighbor reached %s: %s", address, answer)
		}
	}
}

// The value 2 enables forwarding for containers only.
func TestDisableIPForwarding(t *testing.T) {
	for table, want := range map[string]string{"": "2 2", "disableipforwarding = true": "0 0"} {
		h := openConfigured(t, table)
		if got := shell(t, h.Host, "sysctl -n net.ipv4.ip_forward net.ipv6.conf.all.forwarding"); got != want {
			t.Errorf("with %q, forwarding is %s, want %s", table, got, want)
		}
	}
}

// A family without rules has no NAT, so the neighbor sees the container's own address.
func TestDisableIPTables(t *testing.T) {
	for table, want := range map[string][2]bool{"": {true, true}, "disableiptables = true": {false, true}, "disableip6tables = true": {true, false}} {
		h := openConfigured(t, table)
		container := h.serve(t)
		kerneltest.Serve(t, h.Neighbor, "neighbor", 90)
		shell(t, h.Neighbor, "ip route replace default via "+kerneltest.HostIPv4+"; ip -6 route replace default via "+kerneltest.HostIPv6)
		got := [2]bool{
			seenAs(t, container, kerneltest.NeighborIPv4+":90") == kerneltest.HostIPv4,
			seenAs(t, container, "["+kerneltest.NeighborIPv6+"]:90") == kerneltest.HostIPv6,
		}
		if got != want {
			t.Errorf("with %q, IPv4 and IPv6 are masqueraded: %v, want %v", table, got, want)
		}
	}
}

func TestDoctorNamesDisabledRules(t *testing.T) {
	for table, want := range map[string]string{"": "", "disableiptables = true": "disableiptables", "disableip6tables = true": "disableip6tables"} {
		findings, err := doctor.Doctor(t.Context(), diag.Options{Engine: openConfigured(t, table).engine})
		ok(t, err)
		warnings := slices.DeleteFunc(findings, func(f httpapi.Finding) bool { return f.Check != "firewall" || f.Level != httpapi.LevelWarning })
		if len(warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("with %q, doctor warns: %+v", table, warnings)
		}
	}
}

func TestUserlandProxyPublishesWithoutRules(t *testing.T) {
	h := openConfigured(t, "disableiptables = true")
	_, err := h.engine.AddContainer(t.Context(), "www", engine.WithNetwork(h.network), engine.Publish("8080:80"))
	if !errors.Is(err, engine.Unsupported) || !strings.Contains(err.Error(), "userlandproxy") {
		t.Errorf("publishing without rules and proxy: %v", err)
	}
	h = openConfigured(t, "disableiptables = true\nuserlandproxy = true")
	h.serve(t, "8080:80")
	if source := seenAs(t, h.Neighbor, kerneltest.HostIPv4+":8080"); source == kerneltest.NeighborIPv4 {
		t.Errorf("the container saw %s, so the proxy did not relay the connection", source)
	}
}
