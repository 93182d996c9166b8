package remote_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// mortal is a store of a process that is killed: from then on it takes nothing.
type mortal struct {
	cnm.Store
	dead atomic.Bool
	// at says where the process dies, by what a commit writes ("+key") and deletes
	// ("-key"): before it, or after it.
	before, after string
}

type recording struct {
	cnm.Tx
	did []string
}

func (r *recording) Put(key string, value []byte) error {
	r.did = append(r.did, "+"+key)
	return r.Tx.Put(key, value)
}

func (r *recording) Delete(key string) error {
	r.did = append(r.did, "-"+key)
	return r.Tx.Delete(key)
}

var errKilled = errors.New("the process was killed")

func does(did []string, prefix string) bool {
	return prefix != "" && slices.ContainsFunc(did, func(key string) bool { return strings.HasPrefix(key, prefix) })
}

func (m *mortal) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	if m.dead.Load() {
		return errKilled
	}
	r := new(recording)
	err := m.Store.Update(ctx, func(tx cnm.Tx) error {
		r = &recording{Tx: tx}
		if err := fn(r); err != nil {
			return err
		}
		if does(r.did, m.before) {
			m.dead.Store(true)
			return errKilled
		}
		return nil
	})
	if err == nil && does(r.did, m.after) {
		m.dead.Store(true)
	}
	return err
}

// Close implements cnm.Store: the next process has the same store.
func (m *mortal) Close() error { return nil }

// A process is killed when a plugin has allocated an address, or a pool, and nothing is
// recorded yet, or when the record has gone and the plugin does not know it: the next
// process releases what no record has, and keeps the rest.
func TestAllocationsOfAKilledProcess(t *testing.T) {
	kerneltest.RequireRoot(t)
	newNetwork := func(c libnetwork.NetworkController) error {
		_, err := c.NewNetwork("bridge", "web", "", libnetwork.NetworkOptionIpam("maker", "", nil, nil, nil))
		return err
	}
	newEndpoint := func(c libnetwork.NetworkController) error {
		n, err := c.NetworkByName("web")
		if err == nil {
			_, err = n.CreateEndpoint("one")
		}
		return err
	}
	deleteEndpoint := func(c libnetwork.NetworkController) error {
		return fixture.Must[libnetwork.Endpoint](t)(fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).EndpointByName("one")).Delete(false)
	}
	deleteNetwork := func(c libnetwork.NetworkController) error {
		return fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete()
	}
	const endpoint, gateway, pool = `{"PoolID":"p/1","Address":"10.99.0.7"}`, `{"PoolID":"p/1","Address":"10.99.0.1"}`, `{"PoolID":"p/1"}`
	for name, test := range map[string]struct {
		before, after string
		made          []func(libnetwork.NetworkController) error
		killed        func(libnetwork.NetworkController) error
		released      []string
	}{
		"network not recorded":  {before: "+network/", killed: newNetwork, released: []string{gateway, pool}},
		"network recorded":      {after: "+network/", killed: newNetwork},
		"endpoint not recorded": {before: "+endpoint/", made: []func(libnetwork.NetworkController) error{newNetwork}, killed: newEndpoint, released: []string{endpoint}},
		"endpoint recorded":     {after: "+endpoint/", made: []func(libnetwork.NetworkController) error{newNetwork}, killed: newEndpoint},
		"endpoint gone":         {after: "-endpoint/", made: []func(libnetwork.NetworkController) error{newNetwork, newEndpoint}, killed: deleteEndpoint, released: []string{endpoint}},
		"endpoint not gone":     {before: "-endpoint/", made: []func(libnetwork.NetworkController) error{newNetwork, newEndpoint}, killed: deleteEndpoint},
		"network gone":          {after: "-network/", made: []func(libnetwork.NetworkController) error{newNetwork}, killed: deleteNetwork, released: []string{gateway, pool}},
	} {
		t.Run(name, func(t *testing.T) {
			m := fixture.NewMaker(t, fixture.Scratch{Host: kerneltest.NewNamespace(t)})
			m.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"L"}`)
			m.Answer("IpamDriver.RequestPool", `{"PoolID":"p/1","Pool":"10.99.0.0/24"}`)
			m.Handle("IpamDriver.RequestAddress", func(w http.ResponseWriter, call plugintest.Call) {
				answer := `{"Address":"10.99.0.7/24"}`
				if strings.Contains(call.Body, "com.docker.network.gateway") {
					answer = `{"Address":"10.99.0.1/24"}`
				}
				_, _ = w.Write([]byte(answer))
			})
			host, store := kerneltest.NewHost(t), &mortal{Store: memory.New()}
			m.Answer("IpamDriver.ReleaseAddress", `{}`)
			m.Answer("IpamDriver.ReleasePool", `{}`)
			c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(host, store, m.Option(), config.OptionExecRoot(fixture.RunFolder(t))))
			for _, do := range test.made {
				fixture.OK(t, do(c))
			}
			if left := fixture.Messages(c); len(left) > 0 {
				t.Errorf("notes of what is recorded: %q", left)
			}
			store.before, store.after = test.before, test.after
			m.Break("IpamDriver.ReleaseAddress") // what is killed says no more
			m.Break("IpamDriver.ReleasePool")
			_ = test.killed(c) // its error goes nowhere: the process is dead
			if !store.dead.Load() {
				t.Fatal("the process was not killed")
			}
			c.Stop()
			m.Restart() // drops a request of the dead process that the plugin has not read yet

			store.before, store.after = "", ""
			store.dead.Store(false)
			m.Answer("IpamDriver.ReleaseAddress", `{}`)
			m.Answer("IpamDriver.ReleasePool", `{}`)
			m.Calls()
			c = fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(kerneltest.NewHost(t), store, m.Option(), config.OptionExecRoot(fixture.RunFolder(t))))
			defer c.Stop()
			fixture.Eventually(t, "no note is left", func() bool { return len(fixture.Messages(c)) == 0 })
			var released []string
			for _, call := range m.Calls() {
				if strings.HasPrefix(call.Method, "IpamDriver.Release") {
					released = append(released, call.Body)
				}
			}
			if diff := cmp.Diff(test.released, released); diff != "" {
				t.Errorf("released (-want +got):\n%s", diff)
			}
		})
	}
}

// A join waits while the plugin's call for the endpoint's last leaving is under way; and no
// such call comes while the endpoint joins.
func TestJoinDuringALeaveMessage(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true}`
	c := s.Open(t, config.OptionPlugins(config.PluginsCfg{
		SocketFolders: []string{m.Folder}, SpecFolders: []string{m.Folder}, CallTimeout: time.Minute, RetryFor: 50 * time.Millisecond,
	}))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	fixture.OK(t, ep.Join(sb))

	// The call is under way, and another container joins.
	m.Break("NetworkDriver.Leave")
	fixture.OK(t, ep.Leave(sb))
	entered, hold := make(chan struct{}), make(chan struct{})
	m.Handle("NetworkDriver.Leave", func(w http.ResponseWriter, _ plugintest.Call) {
		close(entered)
		<-hold
		_, _ = w.Write([]byte(`{}`))
	})
	<-entered
	m.Called()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := ep.(libnetwork.EndpointContext).JoinContext(ctx, sb); !errors.Is(err, cnm.Timeout) || !strings.Contains(err.Error(), "another operation is in progress") {
		t.Errorf("joining while the plugin hears that it has left: %v", err)
	}
	m.Want()
	close(hold)
	m.Does("Leave", func(string, string) string { return `{}` })
	fixture.OK(t, ep.Join(sb))
	fixture.SendMessages(c)
	m.Want("Join")

	// Another container joins, and the call is due.
	m.Break("NetworkDriver.Leave")
	fixture.OK(t, ep.Leave(sb))
	joining, join := make(chan struct{}), make(chan struct{})
	m.Does("Join", func(_, id string) string {
		m.Does("Leave", func(string, string) string { return `{}` })
		m.Called()
		close(joining)
		<-join
		return `{"InterfaceName":{"SrcName":"in-` + id[:4] + `","DstPrefix":"eth"},"DisableGatewayService":true}`
	})
	joined, paid := make(chan error), make(chan struct{})
	go func() { joined <- ep.Join(sb) }()
	<-joining
	go func() { fixture.SendMessages(c); close(paid) }()
	close(join)
	fixture.OK(t, <-joined)
	<-paid
	fixture.SendMessages(c)
	m.Want()
	fixture.OK(t, sb.Delete())
	fixture.OK(t, n.Delete())
	s.WantEmpty(t)
}

// A plugin that has ended a network, and whose answer was lost, does not know it when it is
// asked again; one that refuses is believed.
func TestNetworkThatThePluginHasEnded(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	m.Answer("NetworkDriver.DeleteNetwork", `{"Err":"has guests"}`)
	for range 2 {
		if err := n.Delete(); !errors.Is(err, cnm.Internal) || !strings.Contains(err.Error(), "has guests") {
			t.Errorf("refused: %v", err)
		}
	}
	m.Does("DeleteNetwork", func(id, _ string) string {
		fixture.Run(t, s.Host, "sh", "-c", "ip link del mk-"+id[:4]+" || true")
		panic(http.ErrAbortHandler)
	})
	if err := n.Delete(); !errors.Is(err, cnm.Unavailable) {
		t.Errorf("without an answer: %v", err)
	}
	m.Answer("NetworkDriver.DeleteNetwork", `{"Err":"no such network"}`)
	fixture.OK(t, n.Delete())
	if left := fixture.Messages(c); len(left) > 0 {
		t.Errorf("notes left: %q", left)
	}
	s.WantEmpty(t)
}

// An endpoint that is claimed on all hosts, and has no record here yet, is no leftover.
func TestClaimAgainstReconciliation(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.Answer("NetworkDriver.GetCapabilities", `{"Scope":"global"}`)
	server := storeserver.Etcd(t, nil)
	c := s.Open(t, m.Option(), func(c *config.Config) {
		c.Scopes[datastore.GlobalScope] = &datastore.ScopeCfg{Client: datastore.ScopeClientCfg{Provider: datastore.ProviderEtcd, Address: server.Address}}
	})
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	claimed, hold := make(chan struct{}), make(chan struct{})
	m.Does("CreateEndpoint", func(string, string) string { close(claimed); <-hold; return `{}` })
	made := make(chan error)
	go func() { _, err := n.CreateEndpoint("one"); made <- err }()
	<-claimed
	h := &fixture.Hosts{T: t, Etcd: server}
	count := func() int {
		return len(slices.DeleteFunc(h.Keys(), func(key string) bool { return !strings.HasPrefix(key, "global/end") }))
	}
	fixture.Eventually(t, "the store has the claim", func() bool { return fixture.Places(c) == 1 })
	fixture.OK(t, fixture.ComparePlaces(c))
	if got := count(); got != 2 {
		t.Errorf("the claim has %d keys, want 2: the endpoint and its name", got)
	}
	close(hold)
	fixture.OK(t, <-made)
	fixture.OK(t, fixture.ComparePlaces(c))
	if got := count(); got != 2 {
		t.Errorf("the endpoint has %d keys, want 2", got)
	}
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName("one")).Delete(false))
	fixture.OK(t, fixture.ComparePlaces(c))
	if got := count(); got != 0 {
		t.Errorf("%d keys are left", got)
	}
	fixture.OK(t, n.Delete())
}

// gated is a store that stops an Update before it puts a given key, and lets the test decide
// when it goes on.
type gated struct {
	cnm.Store
	prefix      string
	there, wait chan struct{}
	once        sync.Once
}

func (g *gated) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	var r *recording
	err := g.Store.Update(ctx, func(tx cnm.Tx) error { r = &recording{Tx: tx}; return fn(r) })
	if err == nil && does(r.did, g.prefix) {
		g.once.Do(func() { close(g.there); <-g.wait })
	}
	return err
}

// One endpoint is getting its sandbox a way out when another brings one: in the end there is
// no more than one.
func TestGatewayThatIsNoLongerWanted(t *testing.T) {
	kerneltest.RequireRoot(t)
	host := kerneltest.NewNamespace(t)
	m := fixture.NewMaker(t, fixture.Scratch{Host: host})
	store := &gated{Store: memory.New(), there: make(chan struct{}), wait: make(chan struct{})}
	machine := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: host, Instance: "feedface"}))
	c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(machine, store, m.Option(), config.OptionExecRoot(fixture.RunFolder(t)), config.OptionHostNamespace(host)))
	defer c.Stop()
	plugged := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "plugged", ""))
	bridged := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "bridged", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c"))
	first, second := fixture.Must[libnetwork.Endpoint](t)(plugged.CreateEndpoint("first")), fixture.Must[libnetwork.Endpoint](t)(bridged.CreateEndpoint("second"))
	store.prefix = "+network/"
	joined := make(chan error, 2)
	go func() { joined <- first.Join(sb) }()
	<-store.there // the default gateway's network is recorded
	go func() { joined <- second.Join(sb) }()
	close(store.wait)
	fixture.OK(t, <-joined)
	fixture.OK(t, <-joined)
	var names []string
	for _, ep := range sb.Endpoints() {
		names = append(names, ep.Network())
	}
	slices.Sort(names)
	if diff := cmp.Diff([]string{"bridged", "plugged"}, names); diff != "" {
		t.Errorf("networks of the sandbox (-want +got):\n%s", diff)
	}
	fixture.OK(t, sb.Delete())
}

// A link without an address of the host may still carry one that has: taking it away would
// take that along.
func TestPluginNamesAnUplink(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	fixture.Run(t, s.Host, "ip", "link", "add", "uplink", "type", "veth", "peer", "uplink-far")
	fixture.Run(t, s.Host, "ip", "link", "add", "link", "uplink", "name", "upper", "type", "macvlan")
	fixture.Run(t, s.Host, "ip", "address", "add", "203.0.113.1/24", "dev", "upper")
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	ep, sb := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one")), fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one"))
	before := s.Picture(t, sb.Key())
	m.Answer("NetworkDriver.Join", `{"InterfaceName":{"SrcName":"uplink","DstPrefix":"eth"}}`)
	if err := ep.Join(sb); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), `is the parent of the host's link "upper"`) {
		t.Errorf("error %v", err)
	}
	if after := s.Picture(t, sb.Key()); after != before {
		t.Errorf("before:\n%s\nand after:\n%s", before, after)
	}
	fixture.OK(t, sb.Delete())
	fixture.OK(t, ep.Delete(false))
	fixture.OK(t, n.Delete())
}

// Routes of a plugin that say the same twice, or what the address says already, or contradict
// each other, of which the last one counts: the machine is then as the records say, and
// nothing of it is left.
func TestPluginRoutes(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", "", fixture.Subnet("10.77.0.0/24", "10.77.0.1")))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	fixture.OK(t, ep.Join(sb)) // the link keeps the MAC address that it gets
	fixture.OK(t, ep.Leave(sb))
	before := s.Picture(t, sb.Key())
	var many []string
	for i := range 1024 {
		many = append(many, fmt.Sprintf(`{"Destination":"10.%d.%d.0/24","RouteType":0,"NextHop":"10.77.0.9"}`, 100+i/256, i%256))
	}
	for name, routes := range map[string]string{
		"the same twice":       `{"Destination":"10.9.0.0/16","RouteType":1},{"Destination":"10.9.0.0/16","RouteType":1}`,
		"by two hops":          `{"Destination":"10.9.0.0/16","RouteType":0,"NextHop":"10.77.0.8"},{"Destination":"10.9.0.0/16","RouteType":0,"NextHop":"10.77.0.9"}`,
		"the own subnet":       `{"Destination":"10.77.0.0/24","RouteType":1}`,
		"the own address":      `{"Destination":"10.77.0.2/32","RouteType":1}`,
		"halves of everything": `{"Destination":"0.0.0.0/1","RouteType":1},{"Destination":"128.0.0.0/1","RouteType":1}`,
		"many":                 strings.Join(many, ","),
	} {
		m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true,"StaticRoutes":[` + routes + `]}`
		if err := ep.Join(sb); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		fixture.WantNoDifference(t, c)
		fixture.OK(t, ep.Leave(sb))
		if after := s.Picture(t, sb.Key()); after != before {
			t.Errorf("%s: before:\n%s\nand after:\n%s", name, before, after)
		}
	}
	fixture.OK(t, sb.Delete())
	fixture.OK(t, ep.Delete(false))
	fixture.OK(t, n.Delete())
}
