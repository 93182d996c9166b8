package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// ranges are the addresses behind the model's names.
var ranges = map[string][]string{
	model.Office:   {"203.0.113.0/24", "2001:db8:1::/64"},
	model.Stranger: {"198.51.100.0/24", "2001:db8:2::/64"},
	model.LAN:      {"192.0.2.0/24", "2001:db8::/64", "100.64.0.0/24", "2001:db8:3::/64"},
	model.Private:  {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fd00::/8"},
}

func outsideAddress(name string, ipv6 bool) netip.Addr {
	return netip.MustParsePrefix(ranges[name][digit(ipv6)]).Addr().Next()
}

// lab is hosts on a LAN. Its router has the addresses of the clients outside, and no uplink.
type lab struct {
	options
	// faultsPlayed is the number of server faults so far. Its limit is options.serverFaults.
	faultsPlayed int
	ctx          context.Context
	dir          string
	router       *testhost.Machine
	// upstream is the router's DNS server; nil if the hosts have none.
	upstream io.Closer
	// moreSettings ends each host's configuration file.
	moreSettings string
	hosts        []*host
	world        *model.World
	// expected and previous are of this step and the one before. They are replaced with mu held.
	expected, previous map[model.Probe]model.Expectation
	// flushes counts the steps that have flushed a ruleset, likewise.
	flushes int
	// addresses are those of containers and VIPs, by name and network.
	addresses map[[2]string][]netip.Prefix
	// containers are the names of those that a runtime has started, by sandbox id.
	containers map[string]string
	servers    map[model.Source]*server
	sockets    atomic.Uint32

	mu      sync.Mutex // guards what follows
	journal []string
	flows   map[model.Probe]*flow
	tickets []*ticket
	// started has the time at which each container had joined all its networks.
	started map[string]time.Time
	leaked  error
}

func (l *lab) note(format string, arguments ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = append(l.journal, fmt.Sprintf(format, arguments...))
}

func (l *lab) host(number int) *host { return l.hosts[number-1] }

func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// together calls do for all at once, and returns the first one's error.
func together[T any](all []T, do func(T) error) error {
	errs := make([]error, len(all))
	var group sync.WaitGroup
	for i, one := range all {
		group.Go(func() { errs[i] = do(one) })
	}
	group.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// await waits for a condition.
func (l *lab) await(what string, holds func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(l.ctx, 2*kerneltest.Limit)
	defer cancel()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		err := holds(ctx)
		if err == nil {
			return nil
		}
		time.Sleep(pause)
		if ctx.Err() != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}

// open boots the hosts and forms a cluster. The test must have reserved them with testhost.Reserve.
func (l *lab) open(hosts []model.Host) (err error) {
	l.world, l.addresses = &model.World{Hosts: hosts}, make(map[[2]string][]netip.Prefix)
	l.servers, l.flows, l.containers = make(map[model.Source]*server), make(map[model.Probe]*flow), make(map[string]string)
	if l.dir, err = os.MkdirTemp("/run", "lab"); err != nil {
		return err
	}
	script := `sysctl -qe net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 net.ipv4.ip_forward=0 net.ipv6.conf.default.accept_dad=0
		ip link set lo up; ip link add lan up address 02:00:00:00:00:fe type bridge
		ip addr add 192.0.2.254/24 dev lan; ip addr add 2001:db8::254/64 dev lan nodad`
	for _, name := range []string{model.Office, model.Stranger} {
		script += fmt.Sprintf("\nip addr add %s dev lo; ip addr add %s dev lo", outsideAddress(name, false), outsideAddress(name, true))
	}
	if l.router, err = testhost.Boot(script); err != nil {
		return err
	}
	for i, setup := range hosts {
		h := &host{Host: setup, lab: l, number: i + 1}
		if err := h.install(); err != nil {
			return err
		}
		l.hosts = append(l.hosts, h)
		l.note("# h%d: %+v", i+1, setup)
	}
	if err := l.serve(model.Source{}, string(model.Egress), l.router.Namespace()); err != nil {
		return err
	}
	return inOrder(l.serveUpstream, func() error { return together(l.hosts, (*host).boot) }, l.formCluster, l.awaitQuorum)
}

func (l *lab) formCluster() error {
	l.note("h1$ dnet cluster init # and the other hosts join")
	invitation, err := l.host(1).api.CreateCluster(l.ctx, httpapi.ClusterCreate{Address: l.host(1).addressFlag()})
	for _, h := range l.hosts[1:] {
		if err == nil {
			_, err = h.api.JoinCluster(l.ctx, httpapi.ClusterJoin{Host: lanAddress(1, false).String(), Token: invitation.Token, Address: h.addressFlag()})
		}
	}
	return err
}

func (l *lab) close() error {
	var errs []error
	for _, h := range l.hosts {
		errs = append(errs, h.powerOff())
		if h.disk != nil {
			errs = append(errs, h.disk.Close())
		}
		errs = append(errs, h.server.Remove())
	}
	l.closeSockets(func(model.Source) bool { return true })
	if l.upstream != nil {
		errs = append(errs, l.upstream.Close())
	}
	if l.router != nil {
		errs = append(errs, l.router.PowerOff())
	}
	return errors.Join(append(errs, testhost.RemoveCgroup(l.cgroup(), 2*kerneltest.Limit), os.RemoveAll(l.dir))...)
}

// connected returns the hosts that reach an etcd with quorum.
func (l *lab) connected() []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return !l.world.Quorum(h.number) })
}

// awaitQuorum waits until etcd has all its members, and answers each host that can reach it.
func (l *lab) awaitQuorum() error {
	return together(l.connected(), func(h *host) error {
		return l.await(h.String()+" has quorum", func(ctx context.Context) error {
			all, err := h.api.Hosts(ctx)
			members := slices.DeleteFunc(slices.Clone(all), func(h httpapi.Host) bool { return !h.Store })
			if err == nil && (len(all) != len(l.hosts) || len(members) < l.world.Members()) {
				err = fmt.Errorf("%d hosts, %d etcd members", len(all), len(members))
			}
			if slices.ContainsFunc(all, func(h httpapi.Host) bool { return h.Status == httpapi.HostNoQuorum }) {
				err = errors.New("it lists its last view")
			}
			return err
		})
	})
}

// awaitRecords waits until the hosts with quorum list the networks and policies of the model.
func (l *lab) awaitRecords() error {
	return together(l.connected(), func(h *host) error {
		var want []string
		for _, n := range l.world.Networks {
			if n.On(h.number) {
				want = append(want, n.Name)
			}
		}
		for _, p := range l.world.Policies {
			if l.world.Network(p.Network).On(h.number) {
				want = append(want, p.Name)
			}
		}
		slices.Sort(want)
		return l.await(h.String()+" has the networks and policies", func(ctx context.Context) error {
			var got []string
			networks, networkErr := h.api.Networks(ctx, client.NetworkFilter{})
			for _, n := range networks {
				if n.Name != "bridge" && !strings.HasPrefix(n.Name, model.Gateway) {
					got = append(got, n.Name)
				}
			}
			policies, policyErr := h.api.Policies(ctx, "")
			egress, egressErr := h.api.EgressPolicies(ctx, "")
			for _, p := range append(policies, egress...) {
				got = append(got, p.Name)
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				return errors.Join(networkErr, policyErr, egressErr, fmt.Errorf("it has %q, want %q", got, want))
			}
			return nil
		})
	})
}

// readAddresses notes the addresses that the running daemons have given out.
func (l *lab) readAddresses() error {
	for _, h := range l.hosts {
		if h.server.Dnet == nil {
			continue
		}
		endpoints, err := h.api.Endpoints(l.ctx, client.EndpointFilter{})
		if err != nil {
			return err
		}
		for _, e := range endpoints {
			if name, is := l.containers[e.SandboxID]; is {
				e.Name, e.Container = name, name
			}
			if strings.HasPrefix(e.Network, model.Gateway) {
				e.Name, e.Network = e.Container, model.Gateway
			}
			if l.world.Container(e.Name).Host == h.number || l.world.Service(e.Name).Host == h.number {
				l.addresses[[2]string{e.Name, e.Network}] = e.Addresses
			}
		}
	}
	return nil
}

func (l *lab) address(name, network string, ipv6 bool) netip.Addr {
	for _, a := range l.addresses[[2]string{name, network}] {
		if a.Addr().Is6() == ipv6 {
			return a.Addr()
		}
	}
	return netip.Addr{}
}
