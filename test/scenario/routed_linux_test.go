package scenario

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// routedAddresses lead to the service front at port 443, once the router has a route to a host.
var routedAddresses = []string{"198.18.0.10", "2001:db8:7::10"}

// provider is the API of the lab's router, which the hosts' commands call.
type provider struct {
	lab    *lab
	mu     sync.Mutex // guards routes
	routes map[string]*host
}

// ServeHTTP routes the address in the query to the host in the query.
func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	address, err := netip.ParseAddr(r.FormValue("address"))
	i := slices.IndexFunc(p.lab.hosts, func(h *host) bool { return h.String() == r.FormValue("host") })
	if err != nil || i < 0 || shell(p.lab.router, fmt.Sprintf("ip route replace %s via %s", address, lanAddress(i+1, address.Is6()))) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	p.routes[address.String()] = p.lab.hosts[i]
}

func (p *provider) route(address string) *host {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.routes[address]
}

// routesTo waits until each address is routed to one of the hosts, and serves the office alone.
func (p *provider) routesTo(hosts ...*host) error {
	return together(routedAddresses, func(address string) error {
		return p.lab.servesOffice(netip.AddrPortFrom(netip.MustParseAddr(address), 443), func() error {
			if to := p.route(address); !slices.Contains(hosts, to) {
				return fmt.Errorf("the route leads to %v, and not to one of %v", to, hosts)
			}
			return nil
		})
	})
}

// Routed floating addresses serve the clients that a policy allows and no others: on an encrypted network, behind ufw, after a reboot of
// all hosts, after the holder has lost its default routes, after its power cut, and on a holder that has lost quorum.
func TestRoutedAddressBehindUFW(t *testing.T) {
	kerneltest.NeedLong(t)
	l := &lab{options: newOptions(t), ctx: t.Context()}
	for _, address := range routedAddresses {
		l.moreSettings += fmt.Sprintf("[[dnet.floating]]\naddress = %q\ntimeout = '5s'\ncommand = ['/bin/sh', '-c', %q]\n", address,
			`curl -fsS "http://192.0.2.254:8000/?address=$DNET_FLOATING_ADDRESS&host=$DNET_FLOATING_HOST"`)
	}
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
	router := &provider{lab: l, routes: make(map[string]*host)}
	var listener net.Listener
	must(func() error {
		return kerneltest.Do(l.router.Namespace(), func() (err error) { listener, err = net.Listen("tcp", "192.0.2.254:8000"); return err })
	})
	server, ended := &http.Server{Handler: router}, make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Close(), <-ended); !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})

	network := secretNet
	network.IPv6 = true
	must(func() error { return l.step(0, network) })
	for _, command := range []string{
		"service create --floating --publish 198.18.0.10:443:80 --publish [2001:db8:7::10]:443:80 front.shop",
		"policy create office.shop --from " + strings.Join(ranges[model.Office], " --from "),
	} {
		must(func() error { return l.host(1).dnet(strings.Fields(command)...) })
	}
	start := func() error {
		return errors.Join(together(l.hosts, (*host).startFront), together(l.hosts, (*host).enableUFW))
	}
	must(start, func() error { return router.routesTo(l.hosts...) })
	must(func() error { return together(l.hosts, (*host).powerOff) }, func() error { return together(l.hosts, (*host).boot) }, l.awaitQuorum)
	must(start, func() error { return router.routesTo(l.hosts...) })

	others := func(than *host) []*host {
		return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return h == than })
	}
	offline := router.route(routedAddresses[0])
	defaultRoutes := func(verb string) func() error {
		return func() error {
			return shell(offline.server.Machine, fmt.Sprintf("ip route %[1]s default via %s; ip route %[1]s default via %[3]s", verb, lanAddress(254, false), lanAddress(254, true)))
		}
	}
	must(defaultRoutes("delete"), func() error { return router.routesTo(others(offline)...) }, defaultRoutes("add"))

	first := router.route(routedAddresses[0])
	left := others(first)
	must(first.powerOff, func() error { return router.routesTo(left...) })

	last := router.route(routedAddresses[0])
	must(left[1-slices.Index(left, last)].powerOff, func() error {
		return l.await("no quorum", func(context.Context) error { return last.hasNoQuorum() })
	}, func() error {
		return l.servesOffice(netip.AddrPortFrom(netip.MustParseAddr(routedAddresses[0]), 443), func() error { return nil })
	})
}
