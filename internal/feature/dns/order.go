package dns

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// A Docker container's networks have one order, whether Docker or our server resolves their names. If one of Docker's
// networks is the first to have a name, our server leaves the query to Docker's.

// orderWait is how long a container's first queries wait for Docker to report the order of its networks. Docker does that
// once the container has started. After a boot, it waits until all containers have started, so we use a provisional report
// instead. The value is below the 5 s after which clients give up.
const orderWait = 3 * time.Second

// dockerReport is one version of what Docker has reported about its networks.
type dockerReport struct {
	// number is greater than that of any earlier report.
	number      uint64
	provisional bool
	order       map[string][]cnm.DockerEndpoint
	// names builds a network's names on first use. The key is Docker's name for the network.
	names map[string]func() *resolver.Names
	// members is [cnm.DockerNetworks.Members].
	members map[string]cnm.Names
	// services is [cnm.DockerNetworks.Services].
	services map[string][]string
	// inherited is [cnm.DockerNetworks.Inherited].
	inherited map[string][]netip.Addr
	// replaced is closed when there is a newer report.
	replaced chan struct{}
}

// newDockerReport converts Docker's networks into the form that DNS lookups use. Each network's name table is built on
// first use.
func newDockerReport(networks cnm.DockerNetworks) *dockerReport {
	r := &dockerReport{
		provisional: networks.Provisional,
		order:       networks.Order,
		members:     networks.Members,
		services:    networks.Services,
		inherited:   networks.Inherited,
		names:       make(map[string]func() *resolver.Names),
		replaced:    make(chan struct{}),
	}

	for network, members := range networks.Members {
		r.names[network] = sync.OnceValue(func() *resolver.Names {
			var records []resolver.Record
			for _, member := range members {
				records = append(records, namesFor(network, member.Names, member.Addresses)...)

				// A container that Docker is about to start has names, but no addresses yet.
				if len(member.Addresses) == 0 && networks.Provisional {
					for _, name := range member.Names {
						records = append(records, resolver.Record{Name: name})
					}
				}
			}
			return resolver.OfNetwork(resolver.NewNames(records, nil, nil), network)
		})
	}
	return r
}

// covers reports whether Docker's API has reported the container with the given namespace.
func (r *dockerReport) covers(namespace string) bool {
	_, known := r.order[namespace]
	return known && !r.provisional
}

// SetDockerNetworks replaces what is known about the networks of Docker's containers. It keeps the maps.
func (f *Feature) SetDockerNetworks(networks cnm.DockerNetworks) {
	report := newDockerReport(networks)
	report.number = f.reports.Add(1)
	close(f.docker.Swap(report).replaced)
}

// layer holds the names of one of a sandbox's networks.
type layer struct {
	// Either ours is set, or docker is Docker's name for a network whose names Docker resolves.
	ours   *networkNames
	docker string
}

// layers returns the scope's networks in the order in which they are searched. Networks that Docker has not reported
// yet come last.
func (s *dnsScope) layers(report *dockerReport) (out []layer) {
	order := report.order[s.namespace]
	indexOf := func(ep cnm.DockerEndpoint) int {
		return slices.IndexFunc(s.endpoints, func(own *cnm.Endpoint) bool { return own.Name == ep.ID })
	}
	if s.mode == netstate.RedirectOff { // Docker's server answers first, and ranks an overlay network after those with a gateway
		var overlays []layer
		for _, ep := range order {
			if i := indexOf(ep); i >= 0 && s.endpoints[i].SeeksGateway {
				overlays = append(overlays, layer{docker: ep.Network})
			} else {
				out = append(out, layer{docker: ep.Network})
			}
		}
		out, order = append(out, overlays...), nil
	}
	for _, ep := range order {
		if i := indexOf(ep); i >= 0 {
			out = append(out, layer{ours: s.networks[i]})
		} else {
			out = append(out, layer{docker: ep.Network})
		}
	}
	for _, n := range s.networks {
		if !slices.Contains(out, layer{ours: n}) {
			out = append(out, layer{ours: n})
		}
	}
	return out
}

// namesIn returns the tables in which a layer's names are looked up. If delegate is true, the names of Docker's networks
// are left to Docker's server, which has their latest addresses.
func (f *Feature) namesIn(s *dnsScope, l layer, report *dockerReport, delegate bool) []*resolver.Names {
	if l.ours == nil {
		return []*resolver.Names{report.names[l.docker]().Final(delegate)}
	}
	names := []*resolver.Names{f.ownServices(s, l.ours), f.current(l.ours, s.outside)}
	for i := range names { // Docker may have another name for the network
		names[i] = resolver.WithDomain(names[i], l.ours.tables.Load().name, s.reported(report, l).Network)
	}
	if s.mode == netstate.RedirectExclusive {
		names = append(names, (*l.ours.docker.Load())())
	}
	return names
}

// viewAfterDockerReport returns the resolver.Options.View callback for a Docker container's DNS server. Applications
// resolve their database as they start, so the first query waits until Docker has reported the container's networks,
// and until our records reflect that report. Each wait ends after orderWait, or when stopped is closed.
func (b *sandboxDNS) viewAfterDockerReport(namespace string, stopped <-chan struct{}) func() *resolver.View {
	awaitReport := sync.OnceFunc(func() {
		timeout := time.After(orderWait)
		for report := b.f.docker.Load(); b.expectsReport(); report = b.f.docker.Load() {
			if report.covers(namespace) {
				return
			}
			select {
			case <-report.replaced:
			case <-timeout:
				return
			case <-stopped:
				return
			}
		}
	})
	awaitRecords := sync.OnceFunc(func() { b.awaitRecords(stopped) })

	return func() *resolver.View {
		awaitReport()
		if b.f.docker.Load().covers(namespace) {
			awaitRecords()
		}
		return b.currentView()
	}
}

// expectsReport reports whether Docker's API is going to report the container's networks. That is so if the daemon has
// already inspected the container (Runtime.ID is set), or is fetching its labels.
func (b *sandboxDNS) expectsReport() bool {
	v := b.f.Core.View()
	sb := v.Sandbox(b.id)
	return sb != nil && (sb.Runtime.ID != "" || slices.ContainsFunc(v.Members(b.id), isPending))
}

// AnsweredByDocker returns Docker's name for the network from which a sandbox gets its answer for a name, or "" if the
// answer does not come from Docker's names. The second result is false if that is not known: Docker's server gets the
// query first, and Docker has not reported the container's networks.
func (f *Feature) AnsweredByDocker(sandboxID, name string) (network string, known bool) {
	b := f.known(sandboxID)
	if b == nil || b.surroundings.Load() == nil {
		return "", true
	}
	s, report := b.surroundings.Load(), f.docker.Load()
	if found := f.having(s, report, name); len(found) > 0 {
		network = found[0].docker
	}
	_, reported := report.order[s.namespace]
	return network, reported || s.namespace == "" || s.mode != netstate.RedirectOff
}
