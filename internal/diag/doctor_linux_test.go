package diag_test

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// sh runs a shell script in a namespace.
func sh(t testing.TB, namespace, script string) {
	t.Helper()
	check(t, kerneltest.Do(namespace, func() error {
		command := exec.Command("sh", "-ec", script)
		out, err := command.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		return nil
	}))
}

// examinedHost is a machine with a network, a container and a published port, on which all is
// well.
type examinedHost struct {
	*machine
	lan     *kerneltest.Lan
	network *engine.Network
	sandbox *engine.Sandbox
}

func newHost(t *testing.T) *examinedHost {
	t.Helper()
	lan := kerneltest.NewLan(t)
	p := &examinedHost{machine: newMachine(t, lan.Host, engine.Config{}), lan: lan}
	lan.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	p.network = p.machine.network(t, engine.Network{Name: "web", EnableIPv6: true})
	p.sandbox, _ = p.attach(t, p.network, "web", binding(netstate.TCP, "", portWeb, portPublished), binding(netstate.UDP, "", portWeb, portPublished))
	serveNames(t, lan.Neighbor, kerneltest.NeighborIPv4)
	p.resolvConf(t, "nameserver "+kerneltest.NeighborIPv4+"\n")
	// The machine around has a mark of its own, and may have the module br_netfilter.
	sh(t, p.host, "ip link set lan0 alias ''; for f in /proc/sys/net/bridge/bridge-nf-call-ip*tables; do [ ! -e $f ] || echo 0 > $f; done")
	return p
}

// serveNames starts a name server that gives an empty answer to every query.
func serveNames(t testing.TB, namespace, address string) {
	t.Helper()
	var conn net.PacketConn
	check(t, kerneltest.Do(namespace, func() (err error) { conn, err = net.ListenPacket("udp", address+":53"); return err }))
	var group sync.WaitGroup
	t.Cleanup(func() { check(t, conn.Close()); group.Wait() })
	group.Go(func() {
		for message := make([]byte, 512); ; {
			n, from, err := conn.ReadFrom(message)
			if err != nil {
				return
			}
			message[2] |= 0x80 // the bit QR
			_, _ = conn.WriteTo(message[:n], from)
		}
	})
}

func (p *examinedHost) resolvConf(t testing.TB, text string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(p.run, "resolv.conf"), []byte(text), 0o644))
}

func (p *examinedHost) bridge() string { return "br-" + p.network.ID[:12] }

// examine returns what Doctor finds, by check.
func (p *examinedHost) examine(t testing.TB) map[string][]httpapi.Finding {
	t.Helper()
	found := make(map[string][]httpapi.Finding)
	for _, f := range must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), p.options())) {
		found[f.Check] = append(found[f.Check], f)
	}
	return found
}

// trouble is something bad that is done to a examinedHost.
type trouble struct {
	check, level string
	// words must be in the message.
	words string
	do    func(*testing.T, *examinedHost)
}

func troubles() []trouble {
	inHost := func(script string) func(*testing.T, *examinedHost) {
		return func(t *testing.T, p *examinedHost) { t.Helper(); sh(t, p.host, script) }
	}
	return []trouble{
		{"ip-forwarding", "error", "IPv4", inHost("echo 0 > /proc/sys/net/ipv4/ip_forward")},
		{"ip-forwarding", "error", "IPv6", inHost("echo 0 > /proc/sys/net/ipv6/conf/all/forwarding")},
		{"rp-filter", "info", "rp_filter", inHost("echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter")},
		{"settings", "warning", "route_localnet", func(t *testing.T, p *examinedHost) {
			t.Helper()
			sh(t, p.host, "echo 0 > /proc/sys/net/ipv4/conf/"+p.bridge()+"/route_localnet")
		}},
		{"foreign-chains", "warning", `"ours-not"`, inHost("nft 'table inet operator { chain ours-not { type filter hook forward priority 0; policy drop; }; }'")},
		{"foreign-chains", "warning", "reject", inHost("nft 'table inet operator { chain last { type filter hook forward priority 0; tcp dport 1 accept; counter reject; }; }'")},
		{"foreign-chains", "info", "to the host itself", inHost("nft 'table ip operator { chain in { type filter hook input priority 0; policy drop; }; }'")},
		{"foreign-chains", "warning", "FORWARD", inHost("iptables-legacy -P FORWARD DROP")},
		{"other-firewalls", "info", "ufw", inHost("iptables -N ufw-before-forward")},
		{"other-firewalls", "info", "docker", inHost("iptables-legacy -N DOCKER")},
		{"other-firewalls", "info", "has 1 custom rules", inHost("iptables -N DOCKER-USER; iptables -A DOCKER-USER -s 192.0.2.9 -j DROP; iptables -A DOCKER-USER -j RETURN")},
		{"records", "warning", "sandbox", func(t *testing.T, p *examinedHost) {
			t.Helper()
			sh(t, p.engine.Inside().Key(p.sandbox), "ip link set eth0 down")
		}},
		{"records", "warning", "stray", func(t *testing.T, p *examinedHost) {
			t.Helper()
			sh(t, p.host, fmt.Sprintf("ip link add stray type bridge; ip link set stray alias 'libnetwork %s network/gone'", engine.ShortID(p.engine.ID())))
		}},
		{"records", "warning", "netns", func(t *testing.T, p *examinedHost) {
			t.Helper()
			path := filepath.Join(p.run, "netns", filepath.Base(p.sandbox.Namespace.Path)[:7]+"0123456789ab")
			sh(t, p.host, fmt.Sprintf("touch %s; mount --bind %s %s", path, p.engine.Inside().Key(p.sandbox), path))
		}},
		{"records", "warning", "sandboxes", func(t *testing.T, p *examinedHost) {
			t.Helper()
			check(t, os.MkdirAll(filepath.Join(p.run, "sandboxes", engine.ShortID(p.engine.ID()), "stale"), 0o755))
		}},
		{"other-controllers", "info", "deadbeef0123", inHost("ip link add other type bridge; ip link set other alias 'libnetwork deadbeef0123 network/x'")},
		{"subnets", "error", `link "foreign"`, func(t *testing.T, p *examinedHost) {
			t.Helper()
			sh(t, p.host, "ip link add foreign type bridge; ip addr add "+p.pool().Addr().Next().Next().Next().String()+"/24 dev foreign; ip link set foreign up")
		}},
		{"subnets", "error", "a route", func(t *testing.T, p *examinedHost) {
			t.Helper()
			sh(t, p.host, "ip route add "+p.pool().Addr().String()+"/20 via "+kerneltest.NeighborIPv4)
		}},
		{"published-ports", "error", "not reserved", func(t *testing.T, p *examinedHost) {
			t.Helper()
			p.engine.Close()
		}},
		{"published-ports", "warning", "a host process listens", func(t *testing.T, p *examinedHost) {
			t.Helper()
			p.engine.Close()
			t.Cleanup(must[func()](t)(kerneltest.StartServer(p.host, "program", "0.0.0.0:8080")))
		}},
		{"ephemeral-ports", "warning", "40000-40999", func(t *testing.T, p *examinedHost) {
			t.Helper()
			var ports []engine.PortBinding
			for port := uint16(40000); port < 41000; port++ {
				ports = append(ports, binding(netstate.TCP, "", port, port))
			}
			p.attach(t, p.network, "range", ports...)
		}},
		{"bridge-ports", "warning", "of at most 1023 ports", func(t *testing.T, p *examinedHost) {
			t.Helper()
			var batch strings.Builder
			for i := range 470 {
				fmt.Fprintf(&batch, "link add a%d master %s type veth peer name b%d\nlink set b%d master %s\n", i, p.bridge(), i, i, p.bridge())
			}
			file := filepath.Join(t.TempDir(), "batch")
			check(t, os.WriteFile(file, []byte(batch.String()), 0o600))
			sh(t, p.host, "ip -batch "+file)
		}},
		{"mtu", "warning", "only 1400", inHost("ip link set lan0 mtu 1400")},
		{"resolv-conf", "info", "no name server", func(t *testing.T, p *examinedHost) { t.Helper(); p.resolvConf(t, "search example.org\n") }},
		{"resolv-conf", "error", "127.0.0.53", func(t *testing.T, p *examinedHost) {
			t.Helper()
			p.resolvConf(t, "nameserver 127.0.0.53\nnameserver ::1\n")
		}},
		{"resolv-conf", "warning", "203.0.113.53 does not answer: the host has no default route", func(t *testing.T, p *examinedHost) {
			t.Helper()
			p.resolvConf(t, "nameserver 203.0.113.53\n")
			sh(t, p.host, "ip route delete default")
		}},
		{"outbound", "warning", `chain "on"`, inHost("nft 'table ip operator { chain on { type filter hook forward priority 0; ip daddr 192.0.2.0/24 reject; }; }'")},
		{"data-dir", "error", "mode", func(t *testing.T, p *examinedHost) { t.Helper(); check(t, os.Chmod(p.data, 0o777)) }},
	}
}

func (p *examinedHost) pool() netip.Prefix {
	return p.network.Subnets4[0].Pool.Prefix
}

func has(findings []httpapi.Finding, level, words string) bool {
	return slices.ContainsFunc(findings, func(f httpapi.Finding) bool { return f.Level == level && strings.Contains(f.Message, words) })
}

// TestDoctorFindsWhatIsWrong does something to a host that is well, and wants the one check
// to say so.
func TestDoctorFindsWhatIsWrong(t *testing.T) {
	kerneltest.RequireRoot(t)
	for _, c := range troubles() {
		t.Run(c.check+" "+c.words, func(t *testing.T) {
			p := newHost(t)
			if before := p.examine(t)[c.check]; len(before) != 1 || before[0].Level != httpapi.LevelOK {
				t.Errorf("before: %+v, want it to be ok", before)
			}
			c.do(t, p)
			found := p.examine(t)
			if !has(found[c.check], c.level, c.words) {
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
	p := newHost(t)
	// A name server on the loopback is fine if it runs.
	serveNames(t, p.host, "127.0.0.53")
	p.resolvConf(t, "nameserver 127.0.0.53\nnameserver "+kerneltest.NeighborIPv4+"\n")
	kerneltest.Serve(t, p.sandbox.Namespace.Path, "web", portWeb)
	for name, findings := range p.examine(t) {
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
	p := newHost(t)
	found := p.examine(t)["features"]
	features, err := kernel.Features(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	absent := 0
	for _, f := range features {
		if !f.Present {
			absent++
			if !has(found, httpapi.LevelInfo, f.Config+", module "+f.Module) {
				t.Errorf("%s is absent, and the doctor says %+v", f.Feature, found)
			}
		}
	}
	if absent == 0 && !has(found, httpapi.LevelOK, "") {
		t.Errorf("nothing is absent, and the doctor says %+v", found)
	}
}

func TestDoctorLooksAtTheDisk(t *testing.T) {
	kerneltest.RequireRoot(t)
	lan := kerneltest.NewLan(t)
	for size, level := range map[int]string{3 << 20: httpapi.LevelError, 32 << 20: httpapi.LevelWarning} {
		m := newMachine(t, lan.Host, engine.Config{})
		folder := kerneltest.SmallFolder(t, size)
		m.engine.Close()
		m.data = folder
		m.open(t, engine.Config{})
		p := &examinedHost{machine: m}
		found := p.examine(t)
		if !has(found["disk"], level, folder) {
			t.Errorf("%d bytes: %+v, want level %s", size, found["disk"], level)
		}
		if !has(found["data-dir"], httpapi.LevelWarning, "in memory") {
			t.Errorf("on tmpfs: %+v", found["data-dir"])
		}
		m.engine.Close()
	}
}

func TestDoctorWithoutFilter(t *testing.T) {
	kerneltest.RequireRoot(t)
	p := &examinedHost{machine: newMachine(t, kerneltest.NewNamespace(t), engine.Config{Firewall: "none"})}
	if found := p.examine(t)["firewall"]; !has(found, httpapi.LevelWarning, "the firewall is disabled") {
		t.Errorf("%+v", found)
	}
}
