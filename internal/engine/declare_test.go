package engine_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func declareHost(t *testing.T) (*engine.Engine, *engine.Engine) {
	t.Helper()
	e, err := engine.Open(t.Context(), engine.Config{Machine: machine{kerneltest.NewFake()}, ID: walkID, Store: memory.New(), ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	return e, e
}

func network(name, subnet string) engine.DeclaredNetwork {
	n := engine.Network{Name: name, Driver: "bridge", EnableIPv4: true}
	if subnet != "" {
		n.IPAM.IPv4 = []engine.PoolConfig{{Pool: netip.MustParsePrefix(subnet)}}
	}
	return engine.DeclaredNetwork{Network: n}
}

func member(container, network string, ports ...engine.PortBinding) engine.DeclaredEndpoint {
	return engine.DeclaredEndpoint{Container: container, Network: network, Endpoint: engine.Endpoint{PortBindings: ports}}
}

func sctp(host uint16) engine.PortBinding {
	return engine.PortBinding{Protocol: 132, Port: 80, HostPort: host}
}

func steps(all []engine.DeclaredStep) string {
	var out []string
	for _, s := range all {
		out = append(out, strings.TrimSpace(fmt.Sprint(s.Verb, " ", s, " ", strings.Join(s.Details, "; "))))
	}
	return strings.Join(out, "\n")
}

func TestDeclare(t *testing.T) {
	_, in := declareHost(t)
	for _, id := range []string{"www", "new"} {
		if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: id}); err != nil {
			t.Fatal(err)
		}
	}
	service := engine.DeclaredEndpoint{Network: "web", Endpoint: engine.Endpoint{Name: "db", Balanced: true}}
	aliased := member("www", "web", sctp(8080))
	aliased.MyAliases = []string{"front"}
	for _, test := range []struct {
		name      string
		networks  []engine.DeclaredNetwork
		endpoints []engine.DeclaredEndpoint
		want      string
	}{
		{
			"all is new", []engine.DeclaredNetwork{network("web", "10.88.0.0/24")}, []engine.DeclaredEndpoint{service, member("www", "web", sctp(8080))},
			"create network \"web\"\ncreate service \"db.web\"\ncreate container \"www\" in network \"web\"",
		},
		{"the same", []engine.DeclaredNetwork{network("web", "10.88.0.0/24")}, []engine.DeclaredEndpoint{service, member("www", "web", sctp(8080))}, ""},
		{
			"an alias", []engine.DeclaredNetwork{network("web", "")}, []engine.DeclaredEndpoint{service, aliased},
			"change container \"www\" in network \"web\" aliases: none, now front",
		},
		{
			"other ports", []engine.DeclaredNetwork{network("web", "")}, []engine.DeclaredEndpoint{member("www", "web", sctp(8081), sctp(8080))},
			"delete service \"db.web\"\nchange container \"www\" in network \"web\" aliases: front, now none; publish: 8080:80/sctp, now 8081:80/sctp 8080:80/sctp",
		},
		{
			"a port goes to another container", []engine.DeclaredNetwork{network("web", "")}, []engine.DeclaredEndpoint{member("new", "web", sctp(8080))},
			"delete container \"www\" in network \"web\"\ncreate container \"new\" in network \"web\"",
		},
		{
			"another network", []engine.DeclaredNetwork{network("app", "")}, []engine.DeclaredEndpoint{member("new", "app", sctp(8080))},
			"create network \"app\"\ndelete container \"new\" in network \"web\"\ndelete network \"web\"\ncreate container \"new\" in network \"app\"",
		},
		{"nothing", nil, nil, "delete container \"new\" in network \"app\"\ndelete network \"app\""},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := engine.Declared{Owner: "shop", Networks: test.networks, Endpoints: test.endpoints}
			planned, err := in.Declare(t.Context(), d, true)
			if got := steps(planned); err != nil || got != test.want {
				t.Errorf("planned: %v\n%s\nwant:\n%s", err, got, test.want)
			}
			done, err := in.Declare(t.Context(), d, false)
			if got := steps(done); err != nil || got != test.want {
				t.Errorf("done: %v\n%s\nwant:\n%s", err, got, test.want)
			}
			if again, err := in.Declare(t.Context(), d, false); err != nil || len(again) > 0 {
				t.Errorf("once more: %v\n%s", err, steps(again))
			}
			if found, err := in.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
				t.Errorf("the machine differs: %v %v", found, err)
			}
			for _, ep := range in.View().Endpoints() {
				if len(ep.Published) != len(ep.PortBindings) {
					t.Errorf("%s publishes %v, and asked for %v", ep.Name, ep.Published, ep.PortBindings)
				}
			}
		})
	}
	if left := in.View().Endpoints(); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// TestDeclareAdd: what the owner had stays, and belongs to it like what comes.
func TestDeclareAdd(t *testing.T) {
	_, in := declareHost(t)
	for _, name := range []string{"one", "two", "one"} {
		if _, err := in.Declare(t.Context(), engine.Declared{Owner: "shop", Add: true, Networks: []engine.DeclaredNetwork{network(name, "")}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if all := in.View().Networks(); len(all) != 2 {
		t.Errorf("there are %v", all)
	}
	done, err := in.Declare(t.Context(), engine.Declared{Owner: "shop"}, false)
	if got := steps(done); err != nil || got != "delete network \"one\"\ndelete network \"two\"" {
		t.Errorf("deleted: %v\n%s", err, got)
	}
}

func TestDeclareRefuses(t *testing.T) {
	_, in := declareHost(t)
	if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "www"}); err != nil {
		t.Fatal(err)
	}
	hand, err := in.CreateNetwork(t.Context(), engine.Network{Name: "hand", Driver: "bridge", EnableIPv4: true})
	if err != nil {
		t.Fatal(err)
	}
	before := engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("web", "10.88.0.0/24")}, Endpoints: []engine.DeclaredEndpoint{member("www", "hand")}}
	if _, err := in.Declare(t.Context(), before, false); err != nil {
		t.Fatal(err)
	}
	if _, err := in.CreateEndpoint(t.Context(), engine.Endpoint{Name: "other", NetworkID: in.View().NetworkByName("web").ID}); err != nil {
		t.Fatal(err)
	}
	closed := network("hand", "")
	closed.Internal = true
	moved := network("web", "10.89.0.0/24")
	moved.Where = "shop.yaml:7"
	for _, test := range []struct {
		name string
		engine.Declared
		kind error
		says string
	}{
		{"a subnet", engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{moved}}, engine.Forbidden, `shop.yaml:7: network "web": subnet is 10.88.0.0/24 and not 10.89.0.0/24`},
		{"a network made by hand", engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("web", ""), closed}}, engine.Exists, "created manually"},
		{"another owner's", engine.Declared{Owner: "else", Networks: []engine.DeclaredNetwork{moved}}, engine.Exists, `belongs to "shop"`},
		{"no container", engine.Declared{Owner: "shop", Networks: before.Networks, Endpoints: []engine.DeclaredEndpoint{member("gone", "web")}}, engine.NotFound, "no such container"},
		{"no network", engine.Declared{Owner: "shop", Networks: before.Networks, Endpoints: []engine.DeclaredEndpoint{member("www", "gone")}}, engine.NotFound, `network "gone" not found`},
		{"others are in it", engine.Declared{Owner: "shop"}, engine.Forbidden, `["other"] are connected to it`},
		{"no owner", engine.Declared{}, engine.Invalid, "owner"},
	} {
		t.Run(test.name, func(t *testing.T) {
			records, networks := in.View().Endpoints(), len(in.View().Networks())
			for _, dry := range []bool{true, false} {
				if _, err := in.Declare(t.Context(), test.Declared, dry); !errors.Is(err, test.kind) || !strings.Contains(err.Error(), test.says) {
					t.Errorf("got %v, want %v with %q", err, test.kind, test.says)
				}
			}
			if v := in.View(); len(v.Endpoints()) != len(records) || v.Network(hand.ID) != hand || len(v.Networks()) != networks {
				t.Error("the records have changed")
			}
		})
	}
}

// TestDeclareKilled kills the process after each number of steps of the kernel and of commits: the records are the old ones or the new ones.
func TestDeclareKilled(t *testing.T) {
	const plenty = 1 << 30
	outcomes := make(map[string]int)
	for commits := range 2 {
		for steps := 0; steps < 200; steps += kerneltest.Count(3, 1) {
			host, store, run := machine{kerneltest.NewFake()}, records{memory.New()}, t.TempDir()
			l := &limit{steps: plenty, commits: plenty}
			open := func(l *limit) *engine.Engine {
				config := engine.Config{Machine: host, ID: walkID, Store: store, ExecRoot: run}
				if l != nil {
					config.Machine, config.Store = limitedHost{host, l}, limitedStore{store, l}
				}
				e, err := engine.Open(context.Background(), config)
				if err != nil {
					t.Fatal(err)
				}
				return e
			}
			in := open(l)
			for _, id := range []string{"a", "b", "c"} {
				if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: id}); err != nil {
					t.Fatal(err)
				}
			}
			first := engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("one", ""), network("two", "")}, Endpoints: []engine.DeclaredEndpoint{
				member("a", "one", sctp(8080)), member("b", "one"), member("b", "two"),
			}}
			second := engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("two", ""), network("three", "")}, Endpoints: []engine.DeclaredEndpoint{
				member("a", "three"), member("b", "two", sctp(8080)), member("c", "two"), member("c", "three"),
			}}
			if _, err := in.Declare(t.Context(), first, false); err != nil {
				t.Fatal(err)
			}
			l.mu.Lock()
			l.steps, l.commits = steps, commits
			l.mu.Unlock()
			_, killed := in.Declare(t.Context(), second, false)
			in.Close()
			in = open(nil)
			got := declared(in.View())
			outcomes[got]++
			if got != "a in one, b in one, b in two" && got != "a in three, b in two, c in three, c in two" {
				t.Errorf("killed after %d steps and %d commits: %s", steps, commits, got)
			}
			if found, err := in.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
				t.Errorf("killed after %d steps and %d commits: the machine differs: %v %v", steps, commits, found, err)
			}
			in.Close()
			if killed == nil {
				break
			}
			if commits == 0 && steps > 60 {
				break // no more is done without the commit
			}
		}
	}
	if len(outcomes) != 2 {
		t.Errorf("both states must have been met: %v", outcomes)
	}
}

func declared(v *cnm.View) string {
	var out []string
	for _, ep := range v.Endpoints() {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			out = append(out, sb.ContainerID+" in "+v.Network(ep.NetworkID).Name)
		}
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// TestDeclareTakenBack: a declaration that cannot be had leaves everything as it was, published ports too.
func TestDeclareTakenBack(t *testing.T) {
	_, in := declareHost(t)
	for _, id := range []string{"www", "new", "hand"} {
		if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: id}); err != nil {
			t.Fatal(err)
		}
	}
	first := engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("web", "")}, Endpoints: []engine.DeclaredEndpoint{member("www", "web", sctp(8080))}}
	other := engine.Declared{Owner: "other", Networks: []engine.DeclaredNetwork{network("rest", "")}, Endpoints: []engine.DeclaredEndpoint{member("hand", "rest", sctp(8090))}}
	for _, d := range []engine.Declared{first, other} {
		if _, err := in.Declare(t.Context(), d, false); err != nil {
			t.Fatal(err)
		}
	}
	second := engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{network("app", "")}, Endpoints: []engine.DeclaredEndpoint{member("new", "app", sctp(8080), sctp(8090))}}
	second.Endpoints[0].Where = "shop.yaml:7"
	if _, err := in.Declare(t.Context(), second, false); !errors.Is(err, engine.Exists) || !strings.Contains(err.Error(), `shop.yaml:7: container "new": `) {
		t.Fatalf("got %v, want a port that is in use", err)
	}
	twice := engine.Declared{Owner: "shop", Add: true, Networks: []engine.DeclaredNetwork{network("one", "10.9.0.0/24"), network("two", "10.9.0.0/16")}}
	if _, err := in.Declare(t.Context(), twice, false); err == nil || !strings.Contains(err.Error(), `network "two": `) {
		t.Errorf("subnets that overlap: %v", err)
	}
	if got := declared(in.View()); got != "hand in rest, www in web" {
		t.Errorf("there is %s", got)
	}
	if found, err := in.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("the machine differs: %v %v", found, err)
	}
	if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "thief"}); err != nil {
		t.Fatal(err)
	}
	other.Endpoints = append(other.Endpoints, member("thief", "rest", sctp(8080)))
	if _, err := in.Declare(t.Context(), other, false); !errors.Is(err, engine.Exists) {
		t.Errorf("got %v: the port must still be held", err)
	}
}

// TestDeclareMany: a declaration that is already true takes no step and no commit.
func TestDeclareMany(t *testing.T) { declareMany(t, 10) }

func BenchmarkGoalDeclareMany(b *testing.B) {
	for b.Loop() {
		took := declareMany(b, 100)
		b.ReportMetric(float64(took), "ns/unchanged")
		if took > 20*time.Millisecond {
			b.Errorf("a declaration that changes nothing took %v, want at most 20ms", took)
		}
	}
}

// declareMany declares networks of ten containers each, and returns how long it takes to declare them again.
func declareMany(t testing.TB, networks int) time.Duration {
	const each = 10
	l := &limit{steps: 1 << 30, commits: 1 << 30}
	e, err := engine.Open(t.Context(), engine.Config{Machine: machine{kerneltest.NewFake()}, ID: walkID, Store: limitedStore{memory.New(), l}, ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	in, d := e, engine.Declared{Owner: "many"}
	for i := range networks {
		name := fmt.Sprint("n", i)
		d.Networks = append(d.Networks, network(name, fmt.Sprintf("10.0.%d.0/24", i)))
		for j := range each {
			id := fmt.Sprint("c", i, "-", j)
			if _, err := in.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: id}); err != nil {
				t.Fatal(err)
			}
			d.Endpoints = append(d.Endpoints, member(id, name))
		}
	}
	declare := func(want int) time.Duration {
		t.Helper()
		begin := time.Now()
		steps, err := in.Declare(t.Context(), d, false)
		if err != nil || len(steps) != want {
			t.Fatalf("%d steps, want %d; %v", len(steps), want, err)
		}
		return time.Since(begin)
	}
	t.Logf("all of it is made in %v, on a host that takes no time", declare(networks+networks*each))
	l.commits = 0
	best := time.Hour
	for range 10 {
		best = min(best, declare(0))
	}
	return best
}

func TestDeclareChangesTrustedInterfaces(t *testing.T) {
	_, in := declareHost(t)
	web := network("web", "")

	for i, names := range []string{"", "wg0", "wg0:wg1", ""} {
		web.SetTrustedInterfaces(names)
		done, err := in.Declare(t.Context(), engine.Declared{Owner: "shop", Networks: []engine.DeclaredNetwork{web}}, false)
		if err != nil || (i > 0 && !strings.Contains(steps(done), "trusted_host_interfaces")) {
			t.Fatalf("%q: %s, %v", names, steps(done), err)
		}
		if got := in.View().NetworkByName("web").TrustedInterfaces(); got != names {
			t.Errorf("the network trusts %q, want %q", got, names)
		}
	}

	if found, err := in.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("the machine differs: %v %v", found, err)
	}
}
