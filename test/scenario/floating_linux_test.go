package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// floatingAddresses lead to the service front at port 443.
var floatingAddresses = []string{"192.0.2.100", "2001:db8::100"}

// Floating addresses serve the clients that a policy allows and no others: behind ufw, after a reboot of all hosts, and on the last host
// that has power, which has no quorum.
func TestFloatingAddressBehindUFW(t *testing.T) {
	kerneltest.NeedLong(t)
	if _, err := exec.LookPath("ufw"); err != nil {
		t.Fatal(err)
	}
	l := &lab{options: newOptions(t), ctx: t.Context()}
	testhost.Reserve(t, 3)
	must := func(steps ...func() error) {
		t.Helper()
		if err := inOrder(steps...); err != nil {
			for _, h := range l.hosts {
				t.Log(h.warnings())
			}
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { must(l.close) })
	must(func() error {
		return l.open([]model.Host{{}, {IPTables: true, StrictRPFilter: true}, {BridgeNetfilter: true}})
	})
	network := secretNet
	network.IPv6 = true
	must(func() error { return l.step(0, network) })
	for _, command := range []string{
		"service create --floating --publish 192.0.2.100:443:80 --publish [2001:db8::100]:443:80 front.shop",
		"policy create office.shop --from " + strings.Join(ranges[model.Office], " --from "),
	} {
		must(func() error { return l.host(1).dnet(strings.Fields(command)...) })
	}
	start := func(hosts ...*host) {
		t.Helper()
		must(func() error { return together(hosts, (*host).startFront) }, func() error { return together(hosts, (*host).enableUFW) })
	}
	start(l.hosts...)
	must(func() error { return l.floats(l.hosts...) })
	must(func() error { return together(l.hosts, (*host).powerOff) }, func() error { return together(l.hosts, (*host).boot) }, l.awaitQuorum)
	start(l.hosts...)
	for left := slices.Clone(l.hosts); ; {
		must(func() error { return l.floats(left...) })
		if len(left) == 1 {
			must(func() error {
				return l.await("no quorum", func(context.Context) error { return left[0].hasNoQuorum() })
			})
			return
		}
		holder := holdersOf(left, floatingAddresses[0])[0]
		must(holder.powerOff)
		left = slices.DeleteFunc(left, func(h *host) bool { return h == holder })
	}
}

// startFront starts a backend of the service front.
func (h *host) startFront() error {
	return shell(h.server.Machine, fmt.Sprintf(`export PATH=%s:$PATH; dnet rm --force %[2]s >/dev/null 2>&1 || true
		dnet run --detach --network shop --service front --name %[2]s -- busybox httpd -f -h /usr/share/misc >/dev/null 2>&1`, h.programs(), h))
}

// enableUFW enables ufw with its defaults, on a copy of its files, and runs the commands that doctor then gives.
func (h *host) enableUFW() error {
	err := shell(h.server.Machine, `rm -rf /var/lib/ufw.etc; cp -a /etc/ufw /var/lib/ufw.etc; mount --bind /var/lib/ufw.etc /etc/ufw
		sed -E 's/^(IPT_MODULES|IPT_SYSCTL)=.*/\1=/' /etc/default/ufw >/var/lib/ufw.default; mount --bind /var/lib/ufw.default /etc/default/ufw
		ufw logging off; ufw --force enable`)
	if err != nil {
		return err
	}
	findings, err := h.api.Doctor(h.lab.ctx)
	for _, f := range findings {
		if strings.HasPrefix(f.Fix, "ufw ") {
			h.lab.note("%s$ %s", h, f.Fix)
			err = errors.Join(err, shell(h.server.Machine, f.Fix))
		}
	}
	return err
}

func holdersOf(hosts []*host, address string) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return shell(h.server.Machine, "ip address | grep -qF ' "+address+"/'") != nil })
}

// floats waits until one of the hosts holds each address and the office is served there. A stranger must get no connection.
func (l *lab) floats(hosts ...*host) error {
	for _, address := range floatingAddresses {
		to := netip.AddrPortFrom(netip.MustParseAddr(address), 443)
		err := l.servesOffice(to, func() error {
			if holders := holdersOf(hosts, address); len(holders) != 1 {
				return fmt.Errorf("the holders among %v are %v", hosts, holders)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// servesOffice waits until a condition holds and the office is served at an address. A stranger must get no connection.
func (l *lab) servesOffice(to netip.AddrPort, condition func() error) error {
	connect := func(client string, limit time.Duration) error {
		dialer := net.Dialer{Timeout: limit, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(outsideAddress(client, to.Addr().Is6()), 0))}
		return kerneltest.Do(l.router.Namespace(), func() error {
			conn, err := dialer.Dial("tcp", to.String())
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	err := l.await(fmt.Sprint("the office is served at ", to), func(context.Context) error {
		err := condition()
		for i := 0; i < 20 && err == nil; i++ {
			err = connect(model.Office, time.Second)
		}
		return err
	})
	for i := 0; i < 10 && err == nil; i++ {
		if connect(model.Stranger, 100*time.Millisecond) == nil {
			err = fmt.Errorf("a stranger has connected to %s", to)
		}
	}
	return err
}
