package doctor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	_ "github.com/docker/libnetwork/stores/etcd"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// TestOtherHosts: the doctor names a firewall between two hosts, and a way that is too narrow.
func TestOtherHosts(t *testing.T) {
	lan, etcd := kerneltest.NewLan(t), storeserver.Etcd(t, nil)
	open := func(host, address string) *diagtest.Machine {
		config := engine.Config{Shared: fixture.Must[engine.Store](t)(engine.OpenStore("etcd", etcd.Address, engine.StoreOptions{}))}
		config.SetAddress(address)
		return diagtest.NewMachine(t, host, config)
	}
	first, second := open(lan.Host, kerneltest.HostIPv4), open(lan.Neighbor, kerneltest.NeighborIPv4)
	n := first.CreateNetwork(t, engine.Network{Name: "app", Driver: "overlay", Internal: true})
	for end := time.Now().Add(kerneltest.Limit); second.Engine.View().Network(n.ID) == nil && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	one, _ := first.Attach(t, n, "one")
	second.Attach(t, n, "two")
	finding := func() string {
		for _, f := range fixture.Must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), first.Options())) {
			if f.Check == "other-hosts" {
				return f.Level + " " + f.Message + " / " + f.Fix
			}
		}
		return ""
	}
	for _, step := range []struct{ script, want string }{
		{"true", "ok "},
		{"nft 'table inet narrow { chain in { type filter hook prerouting priority -500; udp dport 4788 meta length 1000-65535 drop; }; }'", "small packets reach the host at 192.0.2.2"},
		{"nft delete table inet narrow; nft 'table inet closed { chain in { type filter hook prerouting priority -500; udp dport 4788 drop; }; }'", "no container of the host at 192.0.2.2 answers"},
		{"nft delete table inet closed", "ok "},
	} {
		diagtest.Shell(t, lan.Neighbor, step.script)
		if got := finding(); !strings.Contains(got, step.want) {
			t.Errorf("after %s: %q, want %q", step.script, got, step.want)
		}
	}

	// A blocklist stops the pings before they reach the tunnel, so no port needs to be opened.
	diagtest.Shell(t, one.Namespace.Path, "nft 'table inet blocklist { chain out { type filter hook output priority 0; ip daddr 10.0.0.0/8 drop; }; }'")
	if got := finding(); !strings.Contains(got, `"inet blocklist" drops it`) || strings.Contains(got, "UDP") {
		t.Errorf("with a blocklist: %q", got)
	}
}
