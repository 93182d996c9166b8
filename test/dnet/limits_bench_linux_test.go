package dnet

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/stats"
	"github.com/docker/libnetwork/test/storeserver"
)

// maxMiB is the memory that a daemon may take at the sizes of these benchmarks.
const maxMiB = 150

// calm waits until the daemon uses less than 2 % of a core, and returns what it has used.
func (m *machine) calm() (used time.Duration) {
	const window = 200 * time.Millisecond
	m.awaitFor(time.Minute, "the daemon to rest", func() error {
		used = m.cpuTime()
		time.Sleep(window)
		if m.cpuTime()-used > window/50 {
			return errors.New("it is busy")
		}
		return nil
	}, m.daemon.log)
	return used
}

// cost returns the median CPU time, in milliseconds, that the daemon takes for an action and for what follows from it.
func (m *machine) cost(runs int, action func(run int)) float64 {
	var all []float64
	for run := range runs {
		before := m.calm()
		action(run)
		all = append(all, (m.calm()-before).Seconds()*1000)
	}
	return stats.Median(all)
}

// wantRatio reports two costs, and fails if the second is more than so many times the first.
func wantRatio(b *testing.B, few, many, most float64) {
	b.Helper()
	b.ReportMetric(few, "ms-few")
	b.ReportMetric(many, "ms-many")
	b.ReportMetric(many/few, "ratio")
	if few <= 0 || many > most*few {
		b.Errorf("%.1f ms against %.1f ms; want at most %v times as much", many, few, most)
	}
}

// wantSmallPeak checks the peak of the daemon's resident memory, and that of its restart.
func (m *machine) wantSmallPeak(b *testing.B) {
	b.Helper()
	check := func(unit string) {
		m.calm()
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.daemon.Process.Pid))
		_, after, _ := strings.Cut(string(text), "VmHWM:")
		kib, _ := strconv.Atoi(strings.TrimSpace(strings.SplitN(after, "kB", 2)[0]))
		b.ReportMetric(float64(kib>>10), unit)
		if err != nil || kib == 0 || kib>>10 > maxMiB {
			b.Errorf("%d %s, want at most %d: %v", kib>>10, unit, maxMiB, err)
		}
	}
	check("MiB-peak")
	m.stop(syscall.SIGTERM)
	m.start()
	check("MiB-restart")
}

// declare applies a file that has entries from 1 to count in place of its verb. The entry is a format for the number.
func (m *machine) declare(layout, entry string, count int) {
	m.t.Helper()
	var entries []string
	for i := range count {
		entries = append(entries, fmt.Sprintf(entry, i+1))
	}
	file := filepath.Join(m.folder, "many.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, layout, strings.Join(entries, ", ")), 0o600); err != nil {
		m.t.Fatal(err)
	}
	m.dnet("apply", "--yes", "--filename", file)
}

// BenchmarkGoalManyServices compares a container's start beside 20 and 200 services of 4 backends, and measures the daemon's
// memory with 50 containers.
func BenchmarkGoalManyServices(b *testing.B) {
	for b.Loop() {
		m := newCluster(b, 1)[0]
		m.dnet("network", "create", "--driver", "overlay", "app")
		var aliases []string
		for i := range 200 {
			aliases = append(aliases, "--alias", fmt.Sprint("s", i+1))
		}
		for i := range 4 {
			m.connect("app", fmt.Sprint("backend", i), aliases...)
		}
		c := m.client()
		beside := func(services int) float64 {
			m.declare("{networks: {app: {external: true}}, services: {%s}}", "s%d: {network: app}", services)
			return m.cost(23, func(run int) { c.startContainer(b, fmt.Sprint("c", services, "-", run)) })
		}
		wantRatio(b, beside(20), beside(200), 2)
		c.Close()
		m.wantSmallPeak(b)
	}
}

// BenchmarkGoalListServices compares "dnet service ls --balanced" for 200 and 2,000 services of another host.
func BenchmarkGoalListServices(b *testing.B) {
	for b.Loop() {
		r := newRecordedNetwork(b)
		r.there.dnet("service", "create", "web.app")
		r.retire(func(p cluster.RemoteEndpoint) bool { return p.Service })
		among := func(count int) float64 {
			r.grow(count)
			r.here.says(fmt.Sprint("copy", count), "service", "ls", "--balanced")
			return r.here.cost(9, func(int) { r.here.dnet("service", "ls", "--balanced") })
		}
		wantRatio(b, among(200), among(2000), 12)
	}
}

// BenchmarkGoalStartElsewhere compares what a start on another host, and the first lookup of its name, cost beside 100 and
// 10,000 containers.
func BenchmarkGoalStartElsewhere(b *testing.B) {
	for b.Loop() {
		r := newRecordedNetwork(b)
		r.retire(func(p cluster.RemoteEndpoint) bool { return p.Name == "seed" })
		add := func(count int) {
			r.grow(count)
			r.here.await("the name", func() error {
				if out := r.here.dnet("exec", "client", "--", "dig", "+short", fmt.Sprint("copy", count)); !strings.HasPrefix(out, "10.9.") {
					return errors.New(out)
				}
				return nil
			}, r.here.daemon.log)
		}
		beside := func(count int) float64 {
			add(count)
			return r.here.cost(31, func(run int) { add(count + 1 + run) })
		}
		wantRatio(b, beside(100), beside(10000), flat)
	}
}

// BenchmarkGoalPolicyMemory measures a daemon whose container has 300 policies, which each allow 1,000 containers of another host.
func BenchmarkGoalPolicyMemory(b *testing.B) {
	for b.Loop() {
		r := newRecordedNetwork(b)
		r.retire(func(p cluster.RemoteEndpoint) bool { return p.Name == "seed" })
		r.grow(1000)
		r.here.declare("{networks: {app: {external: true, policies: {%s}}}}", `p%d: {from: ["tier=back"], ports: ["%[1]d"]}`, 300)
		if listed := strings.Count(run(b, r.here.host, "nft", "list", "ruleset"), r.address(1000).String()); listed == 0 {
			b.Error("the firewall does not list the last source")
		}
		r.here.wantSmallPeak(b)
	}
}

// recordedNetwork is the overlay network app of two hosts. Once the second daemon has stopped, the benchmark writes that host's
// records, because a machine cannot run so many containers.
type recordedNetwork struct {
	b           *testing.B
	here, there *machine
	store       cnm.Store
	like        cluster.RemoteEndpoint
	count       int
}

func newRecordedNetwork(b *testing.B) *recordedNetwork {
	address := storeserver.Etcd(b, nil).Address + "/libnetwork"
	hosts := newHosts(b, 2, func(m *machine) {
		m.settings, m.prepare = fmt.Sprintf("[scopes.global.client]\nprovider = \"etcd\"\naddress = %q\n", address), nil
	})
	store, err := etcd.Open(address, etcd.Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = store.Close() })
	hosts[0].dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--subnet", "10.9.0.0/16", "app")
	hosts[0].connect("app", "client")
	hosts[1].connect("app", "seed", "--label", "tier=back")
	return &recordedNetwork{b: b, here: hosts[0], there: hosts[1], store: store}
}

// retire stops the second daemon, and picks the record that grow copies.
func (r *recordedNetwork) retire(pick func(cluster.RemoteEndpoint) bool) {
	r.there.stop(syscall.SIGTERM)
	err := r.store.View(r.b.Context(), func(tx cnm.Tx) error {
		entries, err := tx.List("global/endpoint/")
		for _, entry := range entries {
			var p cluster.RemoteEndpoint
			err = errors.Join(err, json.Unmarshal(entry.Value, &p))
			if pick(p) {
				r.like = p
			}
		}
		return err
	})
	if err != nil || r.like.Node == "" {
		r.b.Fatalf("there is no record to copy: %v", err)
	}
}

func (r *recordedNetwork) address(number int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 9, 1 + byte(number>>8), byte(number)})
}

// grow writes the records up to copyCOUNT.
func (r *recordedNetwork) grow(count int) {
	const batch = 100
	for ; r.count < count; r.count = min(count, r.count+batch) {
		err := r.store.Update(r.b.Context(), func(tx cnm.Tx) (err error) {
			for i := r.count + 1; i <= min(count, r.count+batch); i++ {
				p, name := r.like, fmt.Sprint("copy", i)
				p.Name, p.Names, p.Addresses, p.Published = name, []string{name}, []netip.Addr{r.address(i)}, p.Published+int64(i)
				if !p.Service {
					p.Container, p.MAC = name, netstate.MAC{6, 4: byte(i >> 8), 5: byte(i)}
				}
				value, encodeErr := json.Marshal(p)
				err = errors.Join(err, encodeErr, tx.Put(fmt.Sprintf("global/endpoint/%s/%064x", p.NetworkID, i), value))
			}
			return err
		})
		if err != nil {
			r.b.Fatal(err)
		}
	}
}
