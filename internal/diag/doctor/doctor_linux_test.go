package doctor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// trouble is something bad that is done to a healthy host.
type trouble struct {
	check, level string
	// words must be in the message.
	words string
	do    func(*testing.T, *diagtest.Host)
}

func troubles() []trouble {
	inHost := func(script string) func(*testing.T, *diagtest.Host) {
		return func(t *testing.T, p *diagtest.Host) { t.Helper(); diagtest.Shell(t, p.Namespace, script) }
	}
	return []trouble{
		{"ip-forwarding", "error", "IPv4", inHost("echo 0 > /proc/sys/net/ipv4/ip_forward")},
		{"ip-forwarding", "error", "IPv6", inHost("echo 0 > /proc/sys/net/ipv6/conf/all/forwarding")},
		{"rp-filter", "info", "rp_filter", inHost("echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter")},
		{"settings", "warning", "route_localnet", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			diagtest.Shell(t, p.Namespace, "echo 0 > /proc/sys/net/ipv4/conf/"+p.Bridge()+"/route_localnet")
		}},
		{"foreign-chains", "warning", `"ours-not"`, inHost("nft 'table inet operator { chain ours-not { type filter hook forward priority 0; policy drop; }; }'")},
		{"foreign-chains", "warning", "reject", inHost("nft 'table inet operator { chain last { type filter hook forward priority 0; tcp dport 1 accept; counter reject; }; }'")},
		{"foreign-chains", "info", "to the host itself", inHost("nft 'table ip operator { chain in { type filter hook input priority 0; policy drop; }; }'")},
		{"foreign-chains", "warning", "FORWARD", inHost("iptables-legacy -P FORWARD DROP")},
		{"other-firewalls", "info", "ufw", inHost("iptables -N ufw-before-forward")},
		{"other-firewalls", "info", "docker", inHost("iptables-legacy -N DOCKER")},
		{"other-firewalls", "info", "has 1 custom rules", inHost("iptables -N DOCKER-USER; iptables -A DOCKER-USER -s 192.0.2.9 -j DROP; iptables -A DOCKER-USER -j RETURN")},
		{"records", "warning", "sandbox", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			diagtest.Shell(t, p.Engine.Key(p.Sandbox), "ip link set eth0 down")
		}},
		{"records", "warning", "stray", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			diagtest.Shell(t, p.Namespace, fmt.Sprintf("ip link add stray type bridge; ip link set stray alias 'libnetwork %s network/gone'", engine.ShortID(p.Engine.ID())))
		}},
		{"records", "warning", "netns", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			path := filepath.Join(p.RunDir, "netns", filepath.Base(p.Sandbox.Namespace.Path)[:7]+"0123456789ab")
			diagtest.Shell(t, p.Namespace, fmt.Sprintf("touch %s; mount --bind %s %s", path, p.Engine.Key(p.Sandbox), path))
		}},
		{"records", "warning", "sandboxes", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			fixture.OK(t, os.MkdirAll(filepath.Join(p.RunDir, "sandboxes", engine.ShortID(p.Engine.ID()), "stale"), 0o755))
		}},
		{"other-controllers", "info", "deadbeef0123", inHost("ip link add other type bridge; ip link set other alias 'libnetwork deadbeef0123 network/x'")},
		{"subnets", "error", `link "foreign"`, func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			diagtest.Shell(t, p.Namespace, "ip link add foreign type bridge; ip addr add "+p.Pool().Addr().Next().Next().Next().String()+"/24 dev foreign; ip link set foreign up")
		}},
		{"subnets", "error", "a route", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			diagtest.Shell(t, p.Namespace, "ip route add "+p.Pool().Addr().String()+"/20 via "+kerneltest.NeighborIPv4)
		}},
		{"published-ports", "error", "not reserved", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			p.Engine.Close()
		}},
		{"published-ports", "warning", "a host process listens", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			p.Engine.Close()
			t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(p.Namespace, "program", "0.0.0.0:8080")))
		}},
		{"ephemeral-ports", "warning", "40000-40999", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			var ports []engine.PortBinding
			for port := uint16(40000); port < 41000; port++ {
				ports = append(ports, diagtest.Binding(netstate.TCP, "", port, port))
			}
			p.Attach(t, p.Network, "range", ports...)
		}},
		{"bridge-ports", "warning", "of at most 1023 ports", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			var batch strings.Builder
			for i := range 470 {
				fmt.Fprintf(&batch, "link add a%d master %s type veth peer name b%d\nlink set b%d master %s\n", i, p.Bridge(), i, i, p.Bridge())
			}
			file := filepath.Join(t.TempDir(), "batch")
			fixture.OK(t, os.WriteFile(file, []byte(batch.String()), 0o600))
			diagtest.Shell(t, p.Namespace, "ip -batch "+file)
		}},
		{"mtu", "warning", "only 1400", inHost("ip link set lan0 mtu 1400")},
		{"resolv-conf", "info", "no name server", func(t *testing.T, p *diagtest.Host) { t.Helper(); p.WriteResolvConf(t, "search example.org\n") }},
		{"resolv-conf", "error", "127.0.0.53", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			p.WriteResolvConf(t, "nameserver 127.0.0.53\nnameserver ::1\n")
		}},
		{"resolv-conf", "warning", "203.0.113.53 does not answer: the host has no default route", func(t *testing.T, p *diagtest.Host) {
			t.Helper()
			p.WriteResolvConf(t, "nameserver 203.0.113.53\n")
			diagtest.Shell(t, p.Namespace, "ip route delete default")
		}},
		{"outbound", "warning", `chain "on"`, inHost("nft 'table ip operator { chain on { type filter hook forward priority 0; ip daddr 192.0.2.0/24 reject; }; }'")},
		{"data-dir", "error", "mode", func(t *testing.T, p *diagtest.Host) { t.Helper(); fixture.OK(t, os.Chmod(p.DataDir, 0o777)) }},
	}
}

// TestDoctorFindsWhatIsWrong does something to a host that is well, and wants the one check
// to say so.
func TestDoctorFindsWhatIsWrong(t *testing.T) {
	kerneltest.RequireRoot(t)
	for _, c := range troubles() {
		t.Run(c.check+" "+c.words, func(t *testing.T) {
			p := diagtest.NewHost(t)
			if before := p.Examine(t)[c.check]; len(before) != 1 || before[0].Level != httpapi.LevelOK {
				t.Errorf("before: %+v, want it to be ok", before)
			}
			c.do(t, p)
			found := p.Examine(t)
			if !diagtest.HasFinding(found[c.check], c.level, c.words) {
				t.Errorf("found %+v, want level %s and the words %q", found[c.check], c.level, c.words)
			}
			for _, f := range found[c.check] {
				if f.Fix == "" && f.Level != httpapi.LevelInfo {
					t.Errorf("%+v: says not what to do", f)
				}
			}
		})
	}
}

func TestDoctorOnAHealthyHost(t *testing.T) {
	p := diagtest.NewHost(t)
	// A name server on the loopback is fine if it runs.
	diagtest.ServeNames(t, p.Namespace, "127.0.0.53")
	p.WriteResolvConf(t, "nameserver 127.0.0.53\nnameserver "+kerneltest.NeighborIPv4+"\n")
	kerneltest.Serve(t, p.Sandbox.Namespace.Path, "web", diagtest.PortWeb)
	for name, findings := range p.Examine(t) {
		for _, f := range findings {
			// What the kernel lacks is the kernel's, and not the host's health.
			// The neighbour tables are the machine's, and a namespace cannot read them.
			unread := name == "neighbours" && strings.HasPrefix(f.Message, "not checked")
			if f.Level != httpapi.LevelOK && name != "features" && !unread {
				t.Errorf("%s: %+v", name, f)
			}
		}
	}
}

// TestDoctorNamesWhatTheKernelLacks: each feature that is absent, with its module.
func TestDoctorNamesWhatTheKernelLacks(t *testing.T) {
	p := diagtest.NewHost(t)
	found := p.Examine(t)["features"]
	features, err := kernel.Features(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	absent := 0
	for _, f := range features {
		if !f.Present {
			absent++
			if !diagtest.HasFinding(found, httpapi.LevelInfo, f.Config+", module "+f.Module) {
				t.Errorf("%s is absent, and the doctor says %+v", f.Feature, found)
			}
		}
	}
	if absent == 0 && !diagtest.HasFinding(found, httpapi.LevelOK, "") {
		t.Errorf("nothing is absent, and the doctor says %+v", found)
	}
}

func TestDoctorLooksAtTheDisk(t *testing.T) {
	kerneltest.RequireRoot(t)
	lan := kerneltest.NewLan(t)
	for size, level := range map[int]string{3 << 20: httpapi.LevelError, 32 << 20: httpapi.LevelWarning} {
		m := diagtest.NewMachine(t, lan.Host, engine.Config{})
		folder := kerneltest.SmallFolder(t, size)
		m.Engine.Close()
		m.DataDir = folder
		m.Open(t, engine.Config{})
		p := &diagtest.Host{Machine: m}
		found := p.Examine(t)
		if !diagtest.HasFinding(found["disk"], level, folder) {
			t.Errorf("%d bytes: %+v, want level %s", size, found["disk"], level)
		}
		if !diagtest.HasFinding(found["data-dir"], httpapi.LevelWarning, "in memory") {
			t.Errorf("on tmpfs: %+v", found["data-dir"])
		}
		m.Engine.Close()
	}
}

func TestDoctorWithoutFilter(t *testing.T) {
	kerneltest.RequireRoot(t)
	p := &diagtest.Host{Machine: diagtest.NewMachine(t, kerneltest.NewNamespace(t), engine.Config{Firewall: "none"})}
	if found := p.Examine(t)["firewall"]; !diagtest.HasFinding(found, httpapi.LevelWarning, "the firewall is disabled") {
		t.Errorf("%+v", found)
	}
}
