package rig_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// portKeepTime is how long the manual lets a service without backends keep a contested port.
const portKeepTime = 2 * time.Minute

// portLab is a cluster in which services compete for port 8080. The holder is "prod", which sorts after its rival "dev".
type portLab struct {
	*rig.Cluster
	shop *engine.Network
}

func runPorts(t *testing.T, test func(l portLab, h1, h2 *rig.Host)) {
	t.Helper()
	rig.Run(t, 2, func(c *rig.Cluster) { test(portLab{c, c.CreateNetwork("shop", false)}, c.Hosts()[0], c.Hosts()[1]) })
}

// servicePorts returns SCTP ports, because the others need a userland proxy, which the rig cannot run.
func servicePorts(numbers ...uint16) (out []engine.PortBinding) {
	for _, number := range numbers {
		out = append(out, engine.PortBinding{Protocol: uint8(netstate.SCTP), HostPort: number, Port: 80})
	}
	return out
}

func (l portLab) create(h *rig.Host, n *engine.Network, name string, ports ...uint16) *engine.Endpoint {
	l.T.Helper()
	service, err := h.CreateEndpoint(l.T.Context(), engine.Endpoint{Name: name, NetworkID: n.ID, Balanced: true, IngressPorts: servicePorts(ports...)})
	must(l.Cluster, err)
	l.Advance(time.Second)
	return service
}

func (l portLab) update(h *rig.Host, service *engine.Endpoint, ports ...uint16) {
	l.T.Helper()
	must(l.Cluster, h.UpdateService(l.T.Context(), h.View().Network(service.NetworkID), service.ID, func(draft *engine.Endpoint) error {
		draft.IngressPorts = servicePorts(ports...)
		return nil
	}))
}

func (l portLab) remove(h *rig.Host, name string) {
	l.T.Helper()
	service, err := h.OwnService(l.T.Context(), l.shop, h.View().Names(l.shop.ID).Service(name).ID)
	must(l.Cluster, err)
	must(l.Cluster, h.DeleteEndpoint(l.T.Context(), service, false))
}

// start starts a backend that publishes the port itself.
func (l portLab) start(h *rig.Host, n *engine.Network, service string) *rig.Container {
	l.T.Helper()
	c := h.MustAttach(n, engine.Endpoint{Name: service + "-" + h.String(), Service: service, IngressPorts: servicePorts(8080)})
	l.Advance(time.Second)
	return c
}

func (l portLab) stop(c *rig.Container) {
	l.T.Helper()
	must(l.Cluster, c.Host.DeleteSandbox(l.T.Context(), c.Sandbox))
}

func (l portLab) local(h *rig.Host, name string) *engine.Network {
	l.T.Helper()
	n, err := h.CreateNetwork(l.T.Context(), engine.Network{Name: name, Driver: "bridge", EnableIPv4: true})
	must(l.Cluster, err)
	return n
}

// wantHolder checks the holder after a second, on the given hosts or else on all that run.
func (l portLab) wantHolder(when, want string, hosts ...*rig.Host) {
	l.T.Helper()
	l.Advance(time.Second)
	if hosts == nil {
		hosts = slices.DeleteFunc(slices.Clone(l.Hosts()), func(h *rig.Host) bool { return !h.Running() })
	}
	for _, h := range hosts {
		if got, _ := h.PublishedAt(netstate.SCTP, 8080, false); got.Service != want || h.IngressTrouble() != nil {
			l.T.Fatalf("%s: on %s the port is that of %q, want %q; %v", when, h, got.Service, want, h.IngressTrouble())
		}
	}
}

func TestPortStaysWithItsService(t *testing.T) {
	for name, ask := range map[string]func(l portLab, h *rig.Host){
		"create":          func(l portLab, h *rig.Host) { l.create(h, l.shop, "dev", 8080) },
		"backend":         func(l portLab, h *rig.Host) { l.start(h, l.shop, "dev") },
		"cluster network": func(l portLab, h *rig.Host) { l.create(h, l.CreateNetwork("other", false), "dev", 8080) },
		"local network":   func(l portLab, h *rig.Host) { l.create(h, l.local(h, "local"), "dev", 8080) },
		"update of an older service": func(l portLab, h *rig.Host) {
			l.update(h, h.View().Endpoint(h.View().Names(l.shop.ID).Service("dev").ID), 9090, 8080)
		},
		"declaration": func(l portLab, h *rig.Host) {
			var warnings []string
			_, err := h.Declare(l.T.Context(), engine.Declared{
				Owner: "file", Warn: func(text string) { warnings = append(warnings, text) },
				Endpoints: []engine.DeclaredEndpoint{{Network: "shop", Endpoint: engine.Endpoint{Name: "dev", Balanced: true, IngressPorts: servicePorts(8080)}}},
			}, false)
			if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], `held by service "prod.shop"`) {
				l.T.Errorf("got the warnings %q, %v", warnings, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runPorts(t, func(l portLab, h1, h2 *rig.Host) {
				if strings.HasPrefix(name, "update") {
					l.create(h2, l.shop, "dev", 9090)
				}
				prod := l.create(h1, l.shop, "prod", 8080)
				ask(l, h2)
				if got := h2.PortConflicts(); len(got) != 1 || got[0].Holder != "prod.shop" || !strings.HasPrefix(got[0].Waiter, "dev.") {
					l.T.Errorf("the conflicts are %v", got)
				}
				l.wantHolder("after the second service", "prod")
				l.update(h2, prod, 8443, 8080)
				l.wantHolder("after the holder has moved to another host, and got another port", "prod")
				l.Store.SetQuorum(false)
				for _, h := range l.Hosts() {
					h.ResetKernel()
					h.Start()
				}
				l.wantHolder("after a restart without quorum", "prod")
				l.Store.SetQuorum(true)
				l.Advance(time.Minute)
				l.remove(h1, "prod")
				l.wantHolder("after the holder's removal", "dev", h2)
				l.create(h1, l.shop, "a", 8080)
				l.wantHolder("after a third service", "dev", h2)
			})
		})
	}
}

func TestWaitingServicesTakeTurns(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		l.create(h1, l.shop, "prod", 8080)
		l.create(h2, l.shop, "dev", 8080)
		l.create(h1, l.shop, "a", 8080)
		h2.PowerOff()
		l.remove(h1, "prod")
		l.wantHolder("while the host of the next service is off", "dev")
	})
}

func TestLocalServiceKeepsItsPort(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		l.create(h1, l.local(h1, "local"), "prod", 8080)
		l.create(h2, l.shop, "dev", 8080)
		l.wantHolder("on its host", "prod", h1)
		l.wantHolder("on the other host", "dev", h2)
	})
}

func TestRecreatedBackendKeepsThePort(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		prod, dev := l.start(h1, l.shop, "prod"), l.start(h2, l.shop, "dev")
		l.Advance(2 * portKeepTime)
		l.stop(prod)
		l.Advance(portKeepTime - 10*time.Second)
		l.wantHolder("without a backend", "prod")
		if got := h2.PortConflicts(); len(got) != 1 || !got[0].Kept || (siteHost{h2}).publishes(8080) {
			l.T.Errorf("the conflicts are %v, and the port is open: %t", got, siteHost{h2}.publishes(8080))
		}
		prod = l.start(h2, l.shop, "prod")
		l.Advance(2 * portKeepTime)
		l.wantHolder("with a backend on another host", "prod")

		l.Store.SetQuorum(false)
		l.stop(prod)
		l.wantHolder("without a backend and without quorum", "prod")
		prod = l.start(h2, l.shop, "prod")
		l.Store.SetQuorum(true)
		l.Advance(2 * portKeepTime)

		l.stop(dev)
		l.stop(prod)
		l.start(h2, l.shop, "dev")
		prod = l.start(h1, l.shop, "prod")
		l.wantHolder("after both were recreated", "prod")

		l.stop(prod)
		l.Advance(portKeepTime)
		l.wantHolder("after the last backend is gone for good", "dev")
		if services := h1.Services(l.T.Context(), l.shop.ID); len(services) != 1 {
			l.T.Errorf("the services are %v", services)
		}
	})
}

func TestPortHolderOutlastsAReboot(t *testing.T) {
	runPorts(t, func(l portLab, h1, _ *rig.Host) {
		local := l.local(h1, "local")
		l.start(h1, local, "prod")
		l.start(h1, local, "dev")
		h1.PowerOff()
		h1.Start()
		l.start(h1, local, "dev")
		l.wantHolder("before its backend is back", "prod", h1)
		l.start(h1, local, "prod")
		l.Advance(2 * portKeepTime)
		l.wantHolder("with its backend", "prod", h1)
	})
}

// A port is kept only against a service that was waiting for it, and only while its own service exists.
func TestPortIsReleasedAtOnce(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		l.stop(l.start(h1, l.shop, "old"))
		prod := l.start(h1, l.shop, "prod")
		l.wantHolder("after a service that had no rival", "prod")
		l.start(h2, l.shop, "dev")
		l.stop(prod)
		l.Advance(time.Second)
		l.remove(h2, "prod")
		l.wantHolder("after the removal of a service without backends", "dev")
	})
}

// A proxy takes the port of the service behind it, and has already resolved that service's VIP.
func TestKeptPortIsReleasedOnRequest(t *testing.T) {
	for _, asked := range []int{0, 1} { // the host that manages the service, and the other one
		runPorts(t, func(l portLab, h1, h2 *rig.Host) {
			release := func(name string) {
				must(l.Cluster, request(l.Hosts()[asked], "DELETE", "/balanced-services/"+name+"/kept-ports", ""))
			}
			old, proxy := l.start(h1, l.shop, "prod"), l.start(h2, l.shop, "dev")
			before := h2.View().Names(l.shop.ID).Service("prod")
			backend := h1.MustAttach(l.shop, engine.Endpoint{Name: "new", Service: "prod"})
			l.stop(old)
			l.wantHolder("before the request", "prod")
			release("prod")
			l.wantHolder("after the request", "dev")
			if after := h2.View().Names(l.shop.ID).Service("prod"); after.ID != before.ID || !slices.Equal(after.Addresses, before.Addresses) {
				l.T.Errorf("the service was %v, and is %v", before, after)
			}

			l.start(h1, l.shop, "next")
			release("dev")
			l.wantHolder("while a backend publishes the port", "dev")
			l.stop(proxy)
			l.stop(backend)
			l.wantHolder("after that backend has left", "dev")
			release("dev")
			l.wantHolder("after the release by a service without backends", "next")
			if services := h1.Services(l.T.Context(), l.shop.ID); len(services) != 1 {
				l.T.Errorf("the services without backends have stayed: %v", services)
			}
		})
	}
}

func TestTakenFloatingPortIsRefused(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		at := func(name, port string) engine.DeclaredEndpoint {
			out := engine.DeclaredEndpoint{Network: "shop", Endpoint: engine.Endpoint{Name: name, NetworkID: l.shop.ID, Balanced: true}}
			must(l.Cluster, engine.PublishFloating("192.0.2.100:"+port+":80")(&out.Endpoint))
			return out
		}
		declare := func(h *rig.Host, owner string, dryRun bool, services ...engine.DeclaredEndpoint) error {
			defer l.Advance(time.Second)
			_, err := h.Declare(l.T.Context(), engine.Declared{Owner: owner, Endpoints: services}, dryRun)
			return err
		}
		must(l.Cluster, declare(h1, "shop", false, at("prod", "443"), at("test", "444")))
		_, direct := h2.CreateEndpoint(l.T.Context(), at("dev", "443").Endpoint)
		for way, err := range map[string]error{
			"create": direct, "declare": declare(h2, "other", false, at("dev", "443")), "dry run": declare(h2, "other", true, at("dev", "443")),
			"change": declare(h2, "shop", false, at("prod", "443"), at("test", "443")),
		} {
			if !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), `192.0.2.100:443: service "prod.shop" publishes it`) {
				l.T.Errorf("%s: got %v", way, err)
			}
		}
		must(l.Cluster, declare(h2, "shop", false, at("prod", "444"), at("test", "443")))
		if got := h1.PortConflicts(); len(got) > 0 {
			l.T.Errorf("after two services have swapped their ports: %v", got)
		}
	})
}

// Two projects have shared the service "web". The later one gets a service of its own, one backend at a time.
func TestRenamedServiceTakesOnlyItsOwnPortAlong(t *testing.T) {
	for productionPort, holder := range map[uint16]string{8443: "dev-web", 8080: "web"} {
		runPorts(t, func(l portLab, h1, h2 *rig.Host) {
			ctx := l.T.Context()
			start := func(h *rig.Host, project string, port uint16) *rig.Container {
				c := h.MustAttach(l.shop, engine.Endpoint{Name: project + "-" + h.String(), Service: "web", IngressPorts: servicePorts(port)})
				l.Advance(time.Second)
				return c
			}
			production := start(h1, "production", productionPort)
			staging := []*rig.Container{start(h1, "dev", 8080), start(h2, "dev", 8080)}

			edit := func(c *rig.Container, project, service string) {
				must(l.Cluster, c.Host.EditContainer(ctx, c.Sandbox, func(sb *cnm.Sandbox, members []*cnm.Endpoint) {
					sb.Runtime.Labels = map[string]string{cnm.LabelComposeProject: project, "com.docker.compose.config-hash": "1"}
					members[0].Service = service
				}))
				l.Advance(time.Second)
			}
			edit(production, "production", "web")
			for _, service := range []string{"web", "dev-web"} {
				for _, c := range staging {
					edit(c, "dev", service)
				}
			}

			l.wantHolder(fmt.Sprint("with production at port ", productionPort), holder)
		})
	}
}
