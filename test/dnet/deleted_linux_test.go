package dnet

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// object is a kind of kernel object.
type object struct {
	// named is how a dry run names it.
	named string
	// remove deletes it, and there fails while it is missing.
	remove, there func() error
}

// byShell returns an object that two scripts delete and look for in a namespace.
func byShell(namespace, named, remove, there string) object {
	script := func(text string) func() error {
		return func() error {
			return kerneltest.Do(namespace, func() error {
				if out, err := exec.Command("sh", "-ec", text).CombinedOutput(); err != nil {
					return fmt.Errorf("%s: %w: %s", text, err, out)
				}
				return nil
			})
		}
	}
	return object{named, script(remove), script(there)}
}

// wireGuardPeers returns those of a link.
func wireGuardPeers(namespace, link string) object {
	with := func(do func(*wgctrl.Client) error) func() error {
		return func() error {
			return kerneltest.Do(namespace, func() error {
				c, err := wgctrl.New()
				if err != nil {
					return err
				}
				return errors.Join(do(c), c.Close())
			})
		}
	}
	return object{
		named:  "add WireGuard peer",
		remove: with(func(c *wgctrl.Client) error { return c.ConfigureDevice(link, wgtypes.Config{ReplacePeers: true}) }),
		there: with(func(c *wgctrl.Client) error {
			device, err := c.Device(link)
			if err == nil && len(device.Peers) == 0 {
				err = errors.New("the link has no peers")
			}
			return err
		}),
	}
}

// wantRepaired deletes an object until a dry run has named it: the daemon may be faster, but pauses after a repeated loss.
func (m *machine) wantRepaired(o object) {
	m.t.Helper()
	m.await(o.named+" at first", o.there, m.daemon.log)
	removed, logged := false, len(m.daemon.log.String())
	m.awaitFor(4*kerneltest.Limit, fmt.Sprintf("a dry run that names %q", o.named), func() error {
		err := o.remove()
		removed = removed || err == nil
		out, _ := m.try("repair", "--dry-run")
		if strings.HasPrefix(o.named, "create link ") { // the watcher is usually faster, and logs the same difference
			out += m.daemon.log.String()[logged:]
		}
		if !removed || !strings.Contains(out, o.named) {
			return errors.Join(err, errors.New(out))
		}
		return nil
	}, m.daemon.log)
	m.await(o.named+" to be done", func() error {
		_, err := m.try("repair")
		return errors.Join(err, o.there())
	}, m.daemon.log)
}

// Each kind of object that a cluster has in the kernel is named by a dry run or the watcher when it is deleted, and comes back.
// Package drift has the host's firewall, which a daemon restores before a dry run can see it.
func TestDeletedObjectsComeBack(t *testing.T) {
	beside(t, 2)
	p := newPair(t)
	one, two, client, far := p.both[0], p.both[1], p.keys[0], p.addresses[1][0]
	two.connect("lan", "backend", "--service", "web", "--publish-service", "8080:80")
	kerneltest.Serve(t, two.dnet("sandbox", "key", "backend"), "backend", 80)
	id := one.dnet("network", "inspect", "--format", "{{.ID}}", "lan")
	bridge, tunnel, wg := "br-"+id[:12], "vx-"+id[:12], encryptingLink(t, one)
	mac := strings.Fields(run(t, p.keys[1], "ip", "-brief", "link", "show", "eth0"))[2]
	link := func(name string) object {
		return byShell(one.host, "create link "+name, "ip link delete "+name, "ip link show "+name)
	}
	ingress := "$(nft list tables ip | sed -n 's/^table \\(.*ingress\\)$/\\1/p')"
	objects := []object{
		byShell(client, "add the redirect to the DNS server", "nft flush ruleset", "nft list ruleset | grep -F 127.0.0.11"),
		byShell(client, "add the rules for VIPs", "nft flush ruleset", "nft list ruleset | grep -E 'numgen|jhash'"),
		byShell(one.host, "add forward "+mac, "bridge fdb delete "+mac+" dev "+tunnel+" self", "bridge fdb show dev "+tunnel+" | grep '"+mac+" dst'"),
		byShell(one.host, fmt.Sprint("add neighbor ", far), fmt.Sprint("ip neighbor delete ", far, " dev ", bridge), fmt.Sprint("ip neighbor show ", far, " nud permanent | grep .")),
		byShell(one.host, "add route 247.89.", "ip route flush root 247.89.0.0/16", "ip route show root 247.89.0.0/16 | grep ."),
		byShell(client, "add the rules for VIPs", "nft flush table inet libnetwork-services", "nft list ruleset | grep -E 'numgen|jhash'"),
		byShell(client, "add the rules for VIPs", "nft flush map inet libnetwork-services slots4-a", "nft list map inet libnetwork-services slots4-a | grep elements"),
		byShell(one.host, "add the rules for published services", "nft flush map "+ingress+" front", "nft list map "+ingress+" front | grep elements"),
		byShell(one.host, "", "nft delete table "+ingress, "nft list table "+ingress), // the watcher is faster than a dry run
		byShell(one.host, "create link veth", "nsenter --net="+client+" ip link delete eth0", "nsenter --net="+client+" ip link show eth0"),
		wireGuardPeers(one.host, wg),
	}
	// These links are left to the long form.
	links := []object{link(tunnel), link(bridge), link("vx-ingress-enc"), link(wg)}
	for _, o := range append(objects, links[:kerneltest.Count(0, len(links))]...) {
		one.wantRepaired(o)
	}
	one.await("a VIP, by name", func() error {
		out, err := one.try("exec", "first", "--", "curl", "--silent", "--show-error", "--max-time", "2", "telnet://web:80")
		if !strings.Contains(out, "backend") {
			return errors.Join(err, errors.New(out))
		}
		return nil
	}, one.daemon.log)
	one.await("the published port", func() error { _, err := kerneltest.Ask(one.host, "tcp", "192.0.2.1:8080", time.Second); return err }, one.daemon.log)
	one.says("nothing differs", "repair", "--dry-run")
}
