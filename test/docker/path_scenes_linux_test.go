package docker

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// rack is hosts on one switch, and the routes through them, named "scene/path".
type rack struct {
	b               *testing.B
	segment, client string
	hosts           int
	routes          map[string]route
}

const (
	rackLink   = "wire0"
	unfiltered = "sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 net.bridge.bridge-nf-call-arptables=0"
)

func newRack(b *testing.B) *rack {
	r := &rack{b: b, segment: kerneltest.NewNamespace(b), routes: make(map[string]route)}
	r.sh(r.segment, unfiltered+"; ip link add segment up type bridge")
	r.client = r.plug(kerneltest.NewNamespace(b))
	return r
}

func (r *rack) sh(namespace, format string, arguments ...any) {
	r.b.Helper()
	ok(r.b, kerneltest.Do(namespace, func() error {
		script := fmt.Sprintf(format, arguments...)
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	}))
}

// plug connects a host to the switch. The host starts as if br_netfilter were not loaded, although a kernel that has it built in
// turns it on in each new namespace. A program that wants it sets the sysctls itself.
func (r *rack) plug(host string) string {
	r.hosts++
	r.sh(host, unfiltered)
	r.sh(r.segment, "ip link add port%d master segment up type veth peer name %s netns %s", r.hosts, rackLink, host)
	r.sh(host, "ip link set lo up; ip link set %s up; ip addr add 203.0.113.%d/24 dev %[1]s; ip addr add 2001:db8:9::%[2]d/64 dev %[1]s nodad", rackLink, r.hosts)
	return host
}

func (r *rack) address(host string) netip.Addr {
	return globalAddresses(r.b, host, rackLink, 0)[0].Addr()
}

// between adds the route from one container to another.
func (r *rack) between(name, client, server string) {
	r.routes[name] = route{client, server, globalAddresses(r.b, server, "eth0", 80)}
}

// through adds the route from the outside to a port of a host.
func (r *rack) through(name, host string, port uint16, server string) {
	r.routes[name] = route{r.client, server, globalAddresses(r.b, host, rackLink, port)}
}

// outbound adds the route from a container to the outside.
func (r *rack) outbound(name, client string) {
	r.routes[name] = route{client, r.client, globalAddresses(r.b, r.client, rackLink, 80)}
}

// onlyIPv4 is for networks without IPv6, whose ports a proxy may serve.
func (r *rack) onlyIPv4(name string) {
	whole := r.routes[name]
	r.routes[name] = route{whole.client, whole.server, whole.to[:1]}
}

// byHand builds each path with no rule but those that translate, and no br_netfilter.
func (r *rack) byHand() {
	var hosts [3]string
	for i := range hosts {
		hosts[i] = r.plug(kerneltest.NewNamespace(r.b))
	}
	for i, host := range hosts {
		r.sh(host, `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
			ip link add name local up type bridge; ip addr add 10.9.%d.254/24 dev local; ip addr add fd09:%[1]d::254/64 dev local nodad
			ip link add name clear up type bridge; ip link add vx mtu 1450 master clear up type vxlan id 4 dstport 4788 remote %s`,
			i+1, r.address(hosts[map[bool]int{true: 0, false: 1}[i == 1]]))
	}
	attach := func(host int, bridge string, number int) string {
		inside, four, six, mtu := kerneltest.NewNamespace(r.b), "10.8.0.", "fd08::", 1450
		if bridge == "local" {
			four, six, mtu = fmt.Sprintf("10.9.%d.", host+1), fmt.Sprintf("fd09:%d::", host+1), 1500
		}
		r.sh(hosts[host], "ip link add %s%d mtu %d master %[1]s up type veth peer name eth0 mtu %[3]d netns %s", bridge, number, mtu, inside)
		r.sh(inside, `ip link set eth0 up; ip addr add %s%d/24 dev eth0; ip addr add %s%[2]d/64 dev eth0 nodad
			ip route add default via %[1]s254; ip route add default via %[3]s254`, four, number, six)
		return inside
	}
	near, far := attach(0, "local", 1), attach(1, "clear", 2)
	r.through("hand/host", hosts[1], 80, hosts[1])
	r.between("hand/bridge", near, attach(0, "local", 2))
	r.between("hand/overlay", attach(0, "clear", 1), far)
	r.sh(hosts[2], `ip addr add 10.8.0.3/24 dev clear; ip addr add fd08::3/64 dev clear nodad
		nft 'table inet t { chain in { type nat hook prerouting priority -100
				meta l4proto { tcp, udp } dnat ip to th dport map { 81 : 10.9.3.1 . 80, 82 : 10.8.0.2 . 80 }
				meta l4proto { tcp, udp } dnat ip6 to th dport map { 81 : fd09:3::1 . 80, 82 : fd08::2 . 80 }; }
			chain out { type nat hook postrouting priority 100; oif clear masquerade; iif local masquerade; }; }'`)
	server := attach(2, "local", 1)
	r.through("hand/port", hosts[2], 81, server)
	r.outbound("hand/outbound", server)
	r.through("hand/mesh", hosts[2], 82, far)
	r.wireGuardByHand([2]string(hosts[:2]), near, attach(1, "local", 1))
}

// wireGuardByHand routes through wireguard-go, with its own offloads, in this process, or through the kernel's WireGuard where dnet would.
func (r *rack) wireGuardByHand(hosts [2]string, client, server string) {
	var keys [2]*ecdh.PrivateKey
	for i := range keys {
		var err error
		keys[i], err = ecdh.X25519().GenerateKey(rand.Reader)
		ok(r.b, err)
	}
	if kerneltest.Do(hosts[0], exec.Command("sh", "-ec", "ip link add hand type wireguard; ip link delete hand").Run) == nil {
		for i, host := range hosts {
			r.sh(host, `ip link add hand mtu 1440 type wireguard
				echo %s | wg set hand private-key /dev/stdin listen-port 4787 peer %s endpoint %s:4787 allowed-ips 10.9.%d.0/24
				ip link set hand up; ip route add 10.9.%[4]d.0/24 dev hand`,
				base64.StdEncoding.EncodeToString(keys[i].Bytes()), base64.StdEncoding.EncodeToString(keys[1-i].PublicKey().Bytes()), r.address(hosts[1-i]), 2-i)
			r.gather(host)
		}
		r.between("hand/kernel/encrypted", client, server)
		r.onlyIPv4("hand/kernel/encrypted")
		return
	}
	for i, host := range hosts {
		settings := fmt.Sprintf("private_key=%x\nlisten_port=4787\npublic_key=%x\nendpoint=%s:4787\nallowed_ip=10.9.%d.0/24\n",
			keys[i].Bytes(), keys[1-i].PublicKey().Bytes(), r.address(hosts[1-i]), 2-i)
		ok(r.b, kerneltest.Do(host, func() error {
			link, err := tun.CreateTUN("hand", 1440)
			if err != nil {
				return err
			}
			d := device.NewDevice(withoutEvents{link}, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
			r.b.Cleanup(d.Close)
			return errors.Join(d.IpcSet(settings), d.Up()) // here, so that its socket is this host's
		}))
		r.sh(host, "ip link set hand up; ip route add 10.9.%d.0/24 dev hand", 2-i)
	}
	r.between("hand/encrypted", client, server)
	r.onlyIPv4("hand/encrypted")
}

// gather gives a host's WireGuard link a NAPI thread. A single CPU would otherwise pass each packet up before the next is decrypted,
// and GRO would join none, unlike on a real machine.
func (r *rack) gather(host string) {
	r.sh(host, `unshare --mount sh -ec 'mount -t sysfs sysfs /sys; echo 1 >/sys/class/net/$(wg show interfaces)/threaded'`)
}

// withoutEvents keeps wireguard-go from opening its socket again on a thread of another namespace.
type withoutEvents struct{ tun.Device }

func (withoutEvents) Events() <-chan tun.Event {
	none := make(chan tun.Event)
	close(none)
	return none
}

// racked is a host with a daemon.
type racked struct {
	*rack
	host, socket string
	scratch      *testhost.Host
}

// daemons starts hosts, as a cluster if there are several.
func (r *rack) daemons(count int, settings string) (out []racked) {
	for range count {
		scratch := testhost.New(r.b, r.plug(kerneltest.NewNamespace(r.b)))
		d := racked{r, scratch.Namespace, "unix://" + scratch.Socket(), scratch}
		r.sh(d.host, "ip route add default via 203.0.113.254")
		file := scratch.Dir + "/toml" // without hostnamespace, as on a real host
		ok(r.b, os.WriteFile(file, fmt.Appendf(nil, "[daemon]\ndatadir = '%s/data'\nexecroot = '%[1]s/run'\nannouncecount = 0\n%s", scratch.Dir, settings), 0o600))
		scratch.Start(r.b, "daemon", exec.Command("unshare", "--uts", "sh", "-c", `hostname "$0"; exec "$@"`, fmt.Sprint("rack", r.hosts),
			program(r.b), "daemon", "-c", file, "-H", d.socket, "--no-default-network"))
		d.await("info")
		out = append(out, d)
	}
	if count > 1 {
		join := regexp.MustCompile(`cluster join \S+ dnet-1-\S+`).FindString(out[0].dnet("cluster init"))
		for _, d := range out[1:] {
			d.dnet("%s", join)
		}
	}
	return out
}

func (d racked) try(line string) (string, error) {
	out, err := exec.Command(program(d.b), append([]string{"-H", d.socket}, strings.Fields(line)...)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("dnet %s: %w: %s", line, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (d racked) dnet(format string, arguments ...any) string {
	d.b.Helper()
	out, err := d.try(fmt.Sprintf(format, arguments...))
	ok(d.b, err)
	return out
}

func (d racked) await(line string) {
	var err error
	for range kerneltest.Poll(kerneltest.Limit) {
		if _, err = d.try(line); err == nil {
			return
		}
	}
	d.b.Fatal(err)
}

// container returns the namespace of a new one.
func (d racked) container(network, name, options string) string {
	d.await("network inspect " + network)
	d.dnet("container create %s", name)
	d.dnet("network connect %s %s %s", options, network, name)
	return d.dnet("sandbox key %s", name)
}

// single adds the paths of one host.
func (d racked) single(scene string) {
	d.dnet("network create --ipv6 local")
	server := d.container("local", "server", "--publish 81:80 --publish 81:80/udp")
	d.through(scene+"/host", d.host, 80, d.host)
	d.between(scene+"/bridge", d.container("local", "client", ""), server)
	d.through(scene+"/port", d.host, 81, server)
	d.outbound(scene+"/outbound", server)
}

// overlay adds the path of a new overlay network, and returns the client.
func (r *rack) overlay(hosts []racked, scene, network string) string {
	hosts[0].dnet("network create --driver overlay --ipv6 --encrypt=%t %s", network == "encrypted", network)
	client := hosts[0].container(network, network+"0", "")
	r.between(scene+"/"+network, client, hosts[1].container(network, network+"1", ""))
	return client
}

// plain sets up dnet's basic paths: a single host, as in Docker's and netavark's scenes, and a separate cluster for the
// overlay networks.
func (r *rack) plain(scene, settings string) {
	r.daemons(1, settings)[0].single(scene)
	hosts := r.daemons(2, settings)
	r.overlay(hosts, scene, "overlay")
	if scene != "dnet" {
		return
	}
	hosts[0].dnet("network create --driver overlay --ipv6 --encrypt=false served")
	r.between("served/overlay", hosts[0].container("served", "asking", ""), hosts[1].container("served", "answering", "--service web"))
	if _, there := r.routes["hand/encrypted"]; there {
		r.overlay(hosts, scene, "encrypted")
	}
}

// kernel has an overlay network that the kernel encrypts, and on it a service.
func (r *rack) kernel() {
	if _, there := r.routes["hand/kernel/encrypted"]; !there {
		r.b.Fatal("this kernel has no WireGuard; make bench-path-guest runs the scene in one that has")
	}
	hosts := r.daemons(2, "")
	r.overlay(hosts, "kernel", "encrypted")
	hosts[1].container("encrypted", "backend", "--service web")
	hosts[0].await("dns --container encrypted0 web")
	for _, d := range hosts {
		r.gather(d.host)
	}
}

// busy has a service, published on all hosts, and a policy.
func (r *rack) busy(scene, settings string) {
	hosts := r.daemons(3, settings)
	hosts[1].single(scene)
	hosts[1].dnet("network create --ipv6 served")
	r.between(scene+"/served", hosts[1].container("served", "asking", ""), hosts[1].container("served", "answering", "--service local"))
	client := r.overlay(hosts, scene, "overlay")
	backend := hosts[1].container("overlay", "backend", "--service web --publish-service 82:80 --publish-service 82:80/udp")
	r.between(scene+"/policy", client, hosts[1].container("overlay", "guarded", ""))
	hosts[0].dnet("policy create p.overlay --to name=guarded --from name=overlay0 --port 80/tcp --port 80/udp")
	r.through(scene+"/mesh", hosts[2].host, 82, backend)
	vip := route{client: client, server: backend}
	for range kerneltest.Poll(kerneltest.Limit) {
		vip.to = nil
		for word := range strings.FieldsSeq(hosts[0].dnet("dns --container overlay0 web")) {
			if address, err := netip.ParseAddr(word); err == nil && !address.IsLoopback() {
				vip.to = append(vip.to, netip.AddrPortFrom(address, 80))
			}
		}
		if len(vip.to) > 0 {
			break
		}
	}
	r.routes[scene+"/vip"] = vip
}

// crowded has 100 more networks, each with a container that publishes ten ports.
func (r *rack) crowded() {
	d := r.daemons(1, "")[0]
	d.single("crowded")
	for i := range 100 {
		d.dnet("network create --subnet 10.100.%d.0/24 n%[1]d", i)
		d.dnet("container create c%d", i)
		d.dnet("network connect --publish %d-%d:1000-1009 n%d c%[3]d", 20000+10*i, 20009+10*i, i)
	}
}
