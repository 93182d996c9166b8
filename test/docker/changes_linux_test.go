package docker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// side is one of two hosts in a swarm, as containers come and go there.
type side struct {
	host        string // its namespace
	address     string
	prefix      string // of the containers' names
	start, stop func(name string)
	// shell runs a script in a container that stays.
	shell func(script string) (string, error)
	// addresses are those of all containers, and of what the host itself has in the network.
	addresses func() map[string]string
	// overlay is the namespace of the network's tunnel.
	overlay func() string
}

// perSide is how many containers there are at most on each side.
const perSide = 4

// changes starts and stops containers on both hosts at random. Soon after, each host leads frames to just those of the other one, and
// answers for their names.
func (m *member) changes(manager *site, count int) {
	m.t.Helper()
	sides := m.sides(manager)
	var group sync.WaitGroup
	for i, s := range sides {
		random := rand.New(rand.NewPCG(kerneltest.Seed(m.t), uint64(i)))
		group.Go(func() {
			there := make(map[string]bool)
			for range count {
				name := fmt.Sprint(s.prefix, random.IntN(perSide))
				if there[name] = !there[name]; there[name] {
					s.start(name)
				} else {
					s.stop(name)
				}
			}
		})
	}
	group.Wait()
	begin := time.Now()
	var known []string
	for i, s := range sides {
		other := sides[1-i]
		are := other.addresses()
		m.await("the forwarding entries and names of "+other.address, func() error {
			if got, want := s.entries(other.address), macs(are); !slices.Equal(got, want) {
				return fmt.Errorf("at %s: entries %q, want %q", s.address, got, want)
			}
			for _, one := range []*side{s, other} {
				if got := one.names(other.prefix); !maps.Equal(got, named(are, other.prefix)) {
					return fmt.Errorf("at %s: names %v, want %v", one.address, got, are)
				}
			}
			return nil
		})
		known = append(known, slices.Sorted(maps.Keys(are))...)
	}
	took := time.Since(begin)
	m.t.Logf("after %d changes both hosts knew %q within %s", 2*count, known, took.Round(time.Millisecond))
	// What an engine has dropped comes by the next bulk sync, up to 30 s later. To look for all names takes four seconds.
	if took > 15*time.Second {
		m.t.Errorf("the hosts agreed after %s", took)
	}
	for _, s := range sides {
		for name := range named(s.addresses(), s.prefix) {
			s.stop(name)
		}
	}
}

// named returns the containers whose names begin so.
func named(all map[string]string, prefix string) map[string]string {
	all = maps.Clone(all)
	maps.DeleteFunc(all, func(name, _ string) bool { return !strings.HasPrefix(name, prefix) })
	return all
}

// macs returns the MAC addresses that follow from IPv4 addresses, sorted.
func macs(addresses map[string]string) (out []string) {
	for _, text := range addresses {
		a := netip.MustParseAddr(text).As4()
		out = append(out, fmt.Sprintf("02:42:%02x:%02x:%02x:%02x", a[0], a[1], a[2], a[3]))
	}
	slices.Sort(out)
	return out
}

var forwarding = regexp.MustCompile(`(?m)^(\S+) .*\bdst (\S+)`)

// entries returns the MAC addresses that are led to a host.
func (s *side) entries(host string) (out []string) {
	var text []byte
	_ = kerneltest.Do(s.overlay(), func() (err error) {
		text, err = exec.Command("bridge", "fdb", "show").Output()
		return err
	})
	for _, entry := range forwarding.FindAllStringSubmatch(string(text), -1) {
		// MAC addresses of the network begin with its subnet; the ingress network has others.
		if entry[2] == host && !slices.Contains(out, entry[1]) && strings.HasPrefix(entry[1], "02:42:0a:5b:") {
			out = append(out, entry[1])
		}
	}
	slices.Sort(out)
	return out
}

// names returns what the names of all containers that there may be stand for.
func (s *side) names(prefix string) map[string]string {
	var script strings.Builder
	for i := range perSide {
		name := fmt.Sprint(prefix, i)
		// Others are asked for names that no container has, and may not answer.
		fmt.Fprintf(&script, "echo %s $(busybox timeout 1 busybox nslookup -type=a %s 2>/dev/null | busybox grep -o '10\\.91\\.0\\.[0-9]*') & ", name, name)
	}
	script.WriteString("wait")
	text, _ := s.shell(script.String())
	out := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, address, _ := strings.Cut(strings.TrimSpace(line), " "); address != "" {
			out[name] = address
		}
	}
	return out
}

func (m *member) sides(manager *site) []*side {
	return []*side{{
		host: m.Host, address: kerneltest.NeighborIPv4, prefix: "our-", overlay: func() string { return m.Host },
		start: func(name string) { m.serve(name, "--network", "app") },
		stop: func(name string) {
			if out, err := m.try("container", "rm", "--force", name); err != nil {
				m.t.Error(err, out)
			}
		},
		shell: func(script string) (string, error) { return m.try("exec", "ours", "--", "sh", "-c", script) },
		addresses: func() map[string]string {
			out := make(map[string]string)
			c, err := client.New(m.host())
			ok(m.t, err)
			defer c.Close() //nolint:errcheck // it only drops connections
			all, err := c.Endpoints(m.t.Context(), client.EndpointFilter{Network: "app"})
			ok(m.t, err)
			for _, ep := range all {
				if ep.Container != "" { // a service is where its members are
					out[ep.Name] = ep.Addresses[0].Addr().String()
				}
			}
			return out
		},
	}, {
		host: manager.Host, address: kerneltest.HostIPv4, prefix: "their-",
		start: func(name string) { manager.run(name, "--network", "app") },
		stop:  func(name string) { manager.dockerDo("rm", "--force", name) },
		shell: func(script string) (string, error) { return manager.tryDocker("exec", "theirs", "sh", "-c", script) },
		addresses: func() map[string]string {
			out := make(map[string]string)
			text := manager.dockerDo("network", "inspect", "--format", "{{range .Containers}}{{.Name}} {{.IPv4Address}}\n{{end}}", "app")
			for line := range strings.Lines(text) {
				name, address, _ := strings.Cut(strings.TrimSpace(line), " ")
				out[name], _, _ = strings.Cut(address, "/")
			}
			return out
		},
		overlay: func() string {
			id := manager.dockerDo("network", "inspect", "--format", "{{.ID}}", "app")
			found, err := filepath.Glob(manager.folder + "/exec/netns/*-" + id[:10])
			ok(m.t, err)
			if len(found) != 1 {
				m.t.Fatalf("namespaces of the network: %q", found)
			}
			return found[0]
		},
	}}
}

// number reads how much a long form of a test is to do.
func number(name string, short int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return short
}
