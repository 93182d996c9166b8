package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// Each stream of a load sends one message per loadInterval, for at most loadLimit.
const loadInterval, loadLimit = 200 * time.Millisecond, 10 * time.Minute

// mixedLab opens a cluster in which the hosts with the given numbers run the previous release. It also returns a function
// that fails the test with the daemons' warnings. Steps send no probes, because the model describes the current release.
func mixedLab(t *testing.T, hosts []model.Host, outdated ...int) (l *lab, must func(error)) {
	t.Helper()
	kerneltest.NeedLong(t)
	l = &lab{options: newOptions(t), ctx: t.Context()}
	l.outdated, l.probes, l.lifetime = make(map[int]string), 0, loadLimit
	for _, number := range outdated {
		l.outdated[number] = binaries.Previous(t)
	}
	testhost.Reserve(t, len(hosts))
	must = func(err error) {
		t.Helper()
		if err != nil {
			for _, h := range l.hosts {
				t.Log(h.warnings())
			}
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { must(l.close()) })
	must(l.open(hosts))
	must(l.checkReleases())
	return l, must
}

// checkReleases waits until each host sees the cluster. It then checks that exactly the hosts that have not been upgraded
// are listed with an older release.
func (l *lab) checkReleases() error {
	return together(l.hosts, func(h *host) error {
		if _, err := h.api.WaitCluster(l.ctx, 2*kerneltest.Limit); err != nil {
			return err
		}
		listed, err := h.api.Hosts(l.ctx)
		for _, other := range l.hosts {
			i := slices.IndexFunc(listed, func(one httpapi.Host) bool { return one.Name == other.String() })
			if i < 0 || (listed[i].Release != cluster.Release) != (l.outdated[other.number] != "") {
				return errors.Join(fmt.Errorf("%s is wrong about the release of %s: %+v", h, other, listed), err)
			}
		}
		return nil
	})
}

// upgrade restarts the daemon with the current programs, and waits as the manual says.
func (h *host) upgrade() error {
	if err := h.stop(false); err != nil {
		return err
	}
	delete(h.lab.outdated, h.number)
	return inOrder(h.start, h.lab.awaitQuorum, h.lab.checkReleases, h.awaitHealth)
}

// awaitHealth is checkHealth for the time after an upgrade. The restart of dnet-wireguard can make a host count as down,
// and the others read its next probe reply up to two intervals after its packets pass again.
func (h *host) awaitHealth() error {
	return h.lab.await(h.String()+" is healthy", func(context.Context) error { return h.checkHealth() })
}

// Three hosts of the previous release are upgraded one by one. Meanwhile containers talk to each other and to a VIP over an
// encrypted network, and a client outside to a published service, in both families. No connection may fail, whether it is
// old or new, and none may pass the policy.
func TestUpgradeUnderLoad(t *testing.T) {
	l, must := mixedLab(t, []model.Host{{}, {IPTables: true, StrictRPFilter: true}, {BridgeNetfilter: true}}, 1, 2, 3)
	network := secretNet
	network.IPv6 = true
	client := func(name, app string, host int) model.Step {
		return model.Start{Container: model.Container{Name: name, Host: host}, Endpoints: []model.Endpoint{{Container: name, Network: "shop", App: app}}}
	}
	for i, step := range []model.Step{
		network, web, model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office, "app=client"}},
		backend("a", 1), backend("b", 2), backend("c", 3),
		client("client1", "client", 1), client("client2", "client", 2), client("client3", "client", 3), client("other", "other", 2),
	} {
		must(l.step(i, step))
	}
	load := &load{lab: l}
	defer load.stop()
	must(load.start())
	must(load.awaitProgress())
	for _, h := range l.hosts {
		must(errors.Join(h.upgrade(), load.awaitProgress()))
	}
	load.stop()
	t.Log(load)
	must(load.failure())
	// In each family, three clients reach three backends and the VIP, and the office three hosts. "other" and the stranger do not.
	if got, want := len(load.snapshot()), 2*(2*(3*4+3)+4+3); got != want {
		t.Errorf("the load had %d streams, want %d", got, want)
	}

	l.probes = 96
	must(l.step(0, backend("d", 1)))
	must(together(l.hosts, (*host).checkHealth))
}

// Kinds of stream.
const (
	onOneConnection  = "long-lived connections"
	onNewConnections = "streams of new connections"
	onForbiddenPath  = "streams that the policy forbids"
)

// load is TCP traffic to the service web and its backends.
type load struct {
	lab    *lab
	cancel context.CancelFunc
	group  sync.WaitGroup

	mu      sync.Mutex // guards streams and their counts
	streams []*stream
}

// stream repeats one probe until its first failure.
type stream struct {
	kind    string
	probe   model.Probe
	count   int
	slowest time.Duration
	err     error
}

// start waits until all allowed paths work, and then starts the streams.
func (d *load) start() error {
	l := d.lab
	ctx, cancel := context.WithTimeout(l.ctx, loadLimit)
	d.cancel = cancel
	probes := slices.DeleteFunc(slices.Collect(maps.Keys(l.expected)), func(p model.Probe) bool {
		toBackend := p.Path == model.Direct && p.Network == web.Network && slices.ContainsFunc(l.world.Backends(web.Name), func(e model.Endpoint) bool { return e.Container == p.Name })
		inside := p.From.Container != "" && (toBackend || p.Path == model.VIP) && l.world.EndpointsOf(p.From.Container)[0].Service == ""
		return p.UDP || (!inside && (p.From.Outside == "" || p.Path != model.Ingress))
	})
	if err := allOf(probes, func(p model.Probe) error { return l.check(p, l.expected[p]) }); err != nil {
		return err
	}
	for _, p := range probes {
		r, guard := l.route(p), l.guard(p, l.expected[p].May...)
		if !l.expected[p].Must {
			d.repeat(ctx, onForbiddenPath, p, func() error {
				if l.send(r, l.ticket(guard), ticketSize, loadInterval) == nil {
					return errors.New("it was answered")
				}
				return nil
			})
			continue
		}
		conn, err := l.dial(r, l.patience)
		if err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
		d.repeat(ctx, onNewConnections, p, func() error { return l.send(r, l.ticket(guard), ticketSize, l.patience) })
		done := d.repeat(ctx, onOneConnection, p, func() error { return l.echo(conn, l.ticket(guard), largeDatagram, l.patience) })
		d.group.Go(func() {
			<-done
			_ = conn.Close() // every message has been answered or has failed
		})
	}
	return nil
}

// repeat starts a stream, and returns a channel that is closed when it has ended.
func (d *load) repeat(ctx context.Context, kind string, p model.Probe, send func() error) <-chan struct{} {
	s, done := &stream{kind: kind, probe: p}, make(chan struct{})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.streams = append(d.streams, s)
	d.group.Go(func() {
		defer close(done)
		for tick := time.Tick(loadInterval); ctx.Err() == nil && s.err == nil; <-tick {
			began := time.Now()
			err := send()
			if err != nil {
				err = fmt.Errorf("from %s to %s: %w%s", began.Format(time.StampMilli), time.Now().Format(time.StampMilli), err, d.lab.resetsSent())
			}
			d.mu.Lock()
			s.count, s.slowest, s.err = s.count+1, max(s.slowest, time.Since(began)), err
			d.mu.Unlock()
		}
	})
	return done
}

// resetsSent lists how many RSTs each host's own TCP stack has sent. One that refuses a connection to a published port has
// missed its rules. If none has, the RST came from a container.
func (l *lab) resetsSent() (text string) {
	for _, h := range l.hosts {
		count, _ := enter(h.server.Machine, "awk '/^Tcp: [0-9]/ { print $15 }' /proc/net/snmp").Output() // OutRsts; it only adds to an error
		text += fmt.Sprintf("; %s has sent %s RSTs", h, strings.TrimSpace(string(count)))
	}
	return text
}

func (d *load) stop() {
	if d.cancel != nil {
		d.cancel()
	}
	d.group.Wait()
}

// snapshot returns a copy of each stream.
func (d *load) snapshot() (out []stream) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.streams {
		out = append(out, *s)
	}
	return out
}

// failure returns the errors of all streams, and reports a forbidden message that has reached a server.
func (d *load) failure() (err error) {
	for _, s := range d.snapshot() {
		if s.err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %s: message %d: %w", s.kind, s.probe, s.count, s.err))
		}
	}
	d.lab.mu.Lock()
	defer d.lab.mu.Unlock()
	return errors.Join(err, d.lab.leaked)
}

// awaitProgress waits until each stream has sent 15 more messages. That outlasts the time in which hosts judge a peer down.
func (d *load) awaitProgress() error {
	before := d.snapshot()
	err := d.lab.await("all streams go on", func(context.Context) error {
		for i, s := range d.snapshot() {
			if s.err == nil && s.count < before[i].count+15 {
				return fmt.Errorf("%s: %s stalls", s.kind, s.probe)
			}
		}
		return nil
	})
	return errors.Join(err, d.failure())
}

func (d *load) String() (text string) {
	for _, kind := range []string{onOneConnection, onNewConnections, onForbiddenPath} {
		var sum stream
		all := slices.DeleteFunc(d.snapshot(), func(s stream) bool { return s.kind != kind })
		for _, s := range all {
			sum.count, sum.slowest = sum.count+s.count, max(sum.slowest, s.slowest)
		}
		text += fmt.Sprintf("\n%d %s: %d messages, the slowest took %s", len(all), kind, sum.count, sum.slowest.Round(time.Millisecond))
	}
	return text
}
