package engine_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// unanswered is how long a packet is waited for that must not arrive.
const unanswered = 300 * time.Millisecond

// policies has containers that answer at the ports 80 and 90, by TCP and UDP.
type policies struct {
	*testing.T
	*engine.Engine
	network *engine.Network
	all     map[string]*engine.Container
}

func newPolicies(t *testing.T, e *engine.Engine, options ...engine.NetworkOption) *policies {
	t.Helper()
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "app", append(options, engine.WithIPv6())...))
	return &policies{t, e, n, make(map[string]*engine.Container)}
}

// add makes a container with the label app.
func (p *policies) add(name, app string) *engine.Container {
	p.Helper()
	c := fixture.Must[*engine.Container](p.T)(p.AddContainer(p.Context(), name, engine.WithNetwork(p.network, engine.WithEndpointLabel("app", app))))
	p.all[name] = c
	for _, port := range []uint16{80, 90} {
		kerneltest.Serve(p.T, c.Namespace(), name, port)
	}
	return c
}

func (p *policies) create(name, to string, from []string, ports ...string) {
	p.Helper()
	draft := fixture.Must[engine.Policy](p.T)(engine.NewPolicy(name, to, from, ports...))
	fixture.OK(p.T, p.CreatePolicy(p.Context(), p.network, draft))
}

// want asks a container at all its addresses.
func (p *policies) want(from, to, protocol string, port uint16, reached bool) {
	p.Helper()
	for _, address := range p.all[to].Addresses() {
		limit := unanswered
		if reached {
			limit = kerneltest.Limit
		}
		answer, err := kerneltest.Ask(p.all[from].Namespace(), protocol, netip.AddrPortFrom(address, port).String(), limit)
		if (err == nil) != reached || (reached && !strings.HasPrefix(answer, to)) {
			p.Errorf("%s to %s, %s %d at %s: answer %q, error %v; want reached: %v", from, to, protocol, port, address, answer, err, reached)
		}
	}
}

func TestPolicies(t *testing.T) {
	p := newPolicies(t, openEngine(t))
	p.add("db", "db")
	p.add("web", "web")
	p.add("other", "other")
	p.want("other", "db", "tcp", 80, true)
	p.create("db", "app=db", []string{"app=web"}, "80/tcp")
	matrix := func(late string, lateReached bool) {
		t.Helper()
		p.want("web", "db", "tcp", 80, true)
		p.want("web", "db", "tcp", 90, false)
		p.want("web", "db", "udp", 80, false)
		p.want("other", "db", "tcp", 80, false)
		p.want("db", "other", "tcp", 80, true)
		p.want("db", "other", "udp", 80, true)
		p.want("other", "web", "udp", 90, true)
		if late != "" {
			p.want(late, "db", "tcp", 80, lateReached)
		}
	}
	matrix("", false)
	p.add("web2", "web")
	matrix("web2", true)
	p.add("db2", "db")
	p.want("web2", "db2", "tcp", 80, true)
	p.want("other", "db2", "tcp", 80, false)

	// Each container has its name as a label, too.
	p.create("by-name", "name=db", []string{"name=other"}, "90/tcp")
	p.want("other", "db", "tcp", 90, true)
	p.want("web", "db", "tcp", 90, false)
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "by-name"))
	p.create("by-alias", "", []string{"name=client"}, "90/tcp")
	p.all["named"] = fixture.Must[*engine.Container](t)(p.AddContainer(t.Context(), "named", engine.WithNetwork(p.network, engine.WithAlias("client"))))
	p.want("named", "db", "tcp", 90, true)
	fixture.OK(t, p.all["named"].Delete(t.Context()))
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "by-alias"))

	// What a container is, may change.
	relabel := func(app string) {
		t.Helper()
		sb := p.all["other"].Sandbox()
		fixture.OK(t, p.UpdateSandbox(t.Context(), sb, engine.Sandbox{Labels: map[string]any{"role": app}}))
	}
	p.create("role", "app=db", []string{"role=web"}, "90/tcp")
	relabel("web")
	p.want("other", "db", "tcp", 90, true)
	relabel("none")
	p.want("other", "db", "tcp", 90, false)
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "role"))

	// One more policy permits more.
	p.create("all-pings", "", []string{"all"}, "icmp", "90/udp")
	p.want("other", "db", "udp", 90, true)
	p.want("other", "db", "tcp", 80, false)
	p.want("other", "web", "tcp", 80, false) // it is selected now
	for _, address := range p.all["db"].Addresses() {
		fixture.OK(t, kerneltest.Ping(p.all["other"].Namespace(), address))
	}
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "all-pings"))
	matrix("web2", true)

	// An address is that of the next container, which does not inherit what it may.
	gone := p.all["web2"].Addresses()[0]
	fixture.OK(t, p.all["web2"].Delete(t.Context()))
	n := p.network
	heir := fixture.Must[*engine.Container](t)(p.AddContainer(t.Context(), "heir", engine.WithNetwork(n, engine.WithAddress(gone.String()))))
	p.all["heir"] = heir
	matrix("heir", false)
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "db"))
	p.want("other", "db", "tcp", 90, true)
	if n := fixture.Must[*engine.Network](t)(p.Network("app")); len(n.Policies) > 0 {
		t.Errorf("left are %+v", n.Policies)
	}
}

// TestPoliciesByNetwork has containers that are in another network, too, and others that ask a published port.
func TestPoliciesByNetwork(t *testing.T) {
	p := newPolicies(t, openEngine(t))
	other := fixture.Must[*engine.Network](t)(p.EnsureNetwork(t.Context(), "other"))
	db := fixture.Must[*engine.Container](t)(p.AddContainer(t.Context(), "db", engine.WithNetwork(p.network), engine.Publish("8080:80")))
	p.all["db"] = db
	kerneltest.Serve(t, db.Namespace(), "db", 80)
	p.add("web", "web")
	p.create("db", "", []string{"network:other"})
	p.want("web", "db", "tcp", 80, false)
	fixture.OK(t, p.all["web"].Connect(t.Context(), other))
	p.want("web", "db", "tcp", 80, true)
	fixture.OK(t, p.all["web"].Disconnect(t.Context(), other))
	p.want("web", "db", "tcp", 80, false)

	// Who asks the host comes with the host's address, or with its own where bridges filter by the rules for IP.
	host := p.network.Subnets4[0].Gateway.Addr()
	published := func(reached bool) {
		t.Helper()
		limit := unanswered
		if reached {
			limit = kerneltest.Limit
		}
		if answer, err := kerneltest.Ask(p.all["web"].Namespace(), "tcp", netip.AddrPortFrom(host, 8080).String(), limit); (err == nil) != reached {
			t.Errorf("the published port: got %q, %v; want reached: %v", answer, err, reached)
		}
	}
	published(false)
	p.create("own", "", []string{"network:app"})
	p.want("web", "db", "tcp", 80, true)
	p.create("host", "", []string{host.String()})
	published(true)
}

func TestPoliciesRefused(t *testing.T) {
	e := openEngine(t)
	p := newPolicies(t, e)
	p.add("db", "db")
	unchecked := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "unchecked", engine.WithOption("com.docker.network.bridge.source_check", "false")))
	p.create("one", "", nil)
	for says, c := range map[string]struct {
		network *engine.Network
		name    string
		from    []string
	}{
		"a policy with that name already exists": {p.network, "one", nil},
		`network "ap": not found`:                {p.network, "two", []string{"network:ap"}},
		"may send from any address":              {unchecked, "three", nil},
	} {
		draft := fixture.Must[engine.Policy](t)(engine.NewPolicy(c.name, "", c.from))
		if err := e.CreatePolicy(t.Context(), c.network, draft); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	for i := range 15 {
		p.create(fmt.Sprint("more", i), "app=db", []string{fmt.Sprint("app=absent", i)})
	}
	p.add("other", "other")
	p.want("other", "db", "tcp", 80, false)
	p.create("seventeenth", "app=db", []string{"app=other"})
	p.want("other", "db", "tcp", 80, true)
	if _, err := e.AddContainer(t.Context(), "liar", engine.WithNetwork(p.network, func(draft *engine.Endpoint) error {
		draft.Options = map[string]string{"com.docker.network.endpoint.source_check": "false"}
		return nil
	})); !errors.Is(err, engine.Forbidden) {
		t.Errorf("a container that may send from any address: %v", err)
	}
}

// TestPoliciesDeclared: a declaration changes its own policies in place, and leaves those alone that were made by hand.
func TestPoliciesDeclared(t *testing.T) {
	p := newPolicies(t, openEngine(t))
	fixture.OK(t, p.DeleteNetwork(t.Context(), p.network))
	declare := func(from ...string) (string, error) {
		n := engine.DeclaredNetwork{Network: engine.Network{Name: "app", Driver: "bridge", EnableIPv4: true, EnableIPv6: true}}
		for _, one := range from {
			n.Policies = append(n.Policies, fixture.Must[engine.Policy](t)(engine.NewPolicy("db", "app=db", []string{one}, "80/tcp")))
		}
		made, err := p.Declare(t.Context(), engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{n}}, false)
		return steps(made), err
	}
	wantSteps := func(want string, from ...string) {
		t.Helper()
		if got, err := declare(from...); err != nil || got != want {
			t.Errorf("declared from %q: %q, %v; want %q", from, got, err, want)
		}
	}
	wantSteps(`create network "app"`, "app=web")
	p.network = fixture.Must[*engine.Network](t)(p.Network("app"))
	p.add("db", "db")
	p.add("web", "web")
	p.add("other", "other")
	p.want("web", "db", "tcp", 80, true)
	p.want("other", "db", "tcp", 80, false)
	wantSteps("", "app=web")
	wantSteps(`change network "app" policy db: to app=db from app=web port 80/tcp, now to app=db from app=other port 80/tcp`, "app=other")
	p.want("web", "db", "tcp", 80, false)
	p.want("other", "db", "tcp", 80, true)
	p.create("hand", "app=db", []string{"app=web"})
	wantSteps(`change network "app" policy db: to app=db from app=other port 80/tcp, now none`)
	p.want("web", "db", "tcp", 80, true)
	p.want("other", "db", "tcp", 80, false)
	if _, err := declare("network:no"); !errors.Is(err, engine.NotFound) {
		t.Errorf("a network that there is not: %v", err)
	}
	fixture.OK(t, p.DeletePolicy(t.Context(), p.network, "hand"))
	p.create("db", "app=db", []string{"app=web"})
	if _, err := declare("app=other"); !errors.Is(err, engine.Exists) || !strings.Contains(err.Error(), "was not declared by") {
		t.Errorf("a policy that was made by hand: %v", err)
	}
}

// TestPoliciesAtOnce changes policies while containers come and go. Afterwards the machine holds what the records say.
func TestPoliciesAtOnce(t *testing.T) {
	p := newPolicies(t, openEngine(t))
	each := kerneltest.Count(10, 30)
	var group sync.WaitGroup
	for worker := range 4 {
		group.Go(func() {
			for i := range each {
				name := fmt.Sprintf("c%d-%d", worker, i)
				c, err := p.AddContainer(t.Context(), name, engine.WithNetwork(p.network, engine.WithEndpointLabel("app", fmt.Sprint(i%3))))
				if err == nil && i%4 != 0 {
					err = c.Delete(t.Context())
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	group.Go(func() {
		for i := range each {
			name := fmt.Sprint("p", i%5)
			if draft, err := engine.NewPolicy(name, fmt.Sprint("app=", i%3), []string{fmt.Sprint("app=", (i+1)%3)}, "80/tcp"); err != nil || p.CreatePolicy(t.Context(), p.network, draft) != nil {
				t.Error("create", name, err)
			}
			if i%5 > 1 {
				if err := p.DeletePolicy(t.Context(), p.network, name); err != nil {
					t.Error(err)
				}
			}
			if i%5 == 4 {
				for _, name := range []string{"p0", "p1"} {
					if err := p.DeletePolicy(t.Context(), p.network, name); err != nil && i < each-1 {
						t.Error(err)
					}
				}
			}
		}
	})
	group.Wait()
	p.create("last", "app=1", []string{"app=2"})
	if found, err := p.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("the machine differs from the records: %v, %+v", err, found)
	}
}
