package nodeport

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// binding returns a PortBinding for "count" consecutive ports. The host ports start at k.port, and the backend ports
// start at "target".
func (k portKey) binding(target uint16, count int) cnm.PortBinding {
	return cnm.PortBinding{Protocol: k.protocol, HostPort: k.port, Port: target}.Slice(0, count)
}

// cuts holds the port numbers at which published port ranges are split, sorted, for each protocol. Each range
// contributes two numbers: its first port, and its last port plus one.
type cuts map[uint8][]int

func rangeCuts(all []service) cuts {
	out := make(cuts)
	add := func(b cnm.PortBinding) {
		out[b.Protocol] = append(out[b.Protocol], int(b.HostPort), int(b.HostPort)+b.Count())
	}
	for _, s := range all {
		for _, b := range s.ports {
			add(b)
		}
		for _, c := range s.claims {
			add(bindingOf(c))
		}
	}
	for protocol, ports := range out {
		slices.Sort(ports)
		out[protocol] = slices.Compact(ports)
	}
	return out
}

// split divides port ranges at the boundaries in c. Any two resulting ranges then have either the same host ports or
// none in common.
func (c cuts) split(bindings []cnm.PortBinding) (out []cnm.PortBinding) {
	for _, b := range bindings {
		ports, first := c[b.Protocol], int(b.HostPort)
		for i, _ := slices.BinarySearch(ports, first); ports[i] < first+b.Count(); i++ {
			out = append(out, b.Slice(ports[i]-first, ports[i+1]-ports[i]))
		}
	}
	return out
}

// joinRanges merges consecutive published ports into ranges. Ports are merged only if the firewall treats them alike.
func joinRanges(parts map[portKey]publication) map[portKey]publication {
	out, latest := make(map[portKey]publication), make(map[uint8]portKey)
	for _, key := range slices.SortedFunc(maps.Keys(parts), portKey.compare) {
		p, start := parts[key], latest[key.protocol]
		before := out[start]
		if start.floating == key.floating && before.service == p.service && before.closed == p.closed && before.relayed == p.relayed && slices.Equal(before.addresses, p.addresses) &&
			int(start.port)+before.count == int(key.port) && int(before.port)+before.count == int(p.port) {
			before.count += p.count
			out[start] = before
			continue
		}
		out[key], latest[key.protocol] = p, key
	}
	return out
}

// find returns the service that is published on a host port, possibly as part of a range. The result's port field is set
// to the backend port to which that host port forwards.
func find(all map[portKey]publication, asked portKey) (publication, bool) {
	for key, p := range all {
		if offset := int(asked.port) - int(key.port); key.protocol == asked.protocol && key.floating == asked.floating && offset >= 0 && offset < p.count {
			p.port += uint16(offset)
			return p, true
		}
	}
	return publication{}, false
}

// inRange reports whether the user published the port as part of a range. Checking p.count is not enough: a range is
// split where it overlaps other published ports, which can leave a piece of one port.
func (p publication) inRange(key portKey) bool {
	return slices.ContainsFunc(p.ports, func(b cnm.PortBinding) bool {
		return b.Count() > 1 && b.Protocol == key.protocol && floatingAddress(b) == key.floating && b.HostPorts().Contains(key.port)
	})
}

// Range is a range of host ports that this host publishes for a service.
type Range struct {
	// Service is the service's qualified name, SERVICE.NETWORK.
	Service string
	cnm.PortBinding
}

// Ranges returns the port ranges that this host publishes for services, in order. It omits ranges at floating
// addresses, which occupy no host ports.
func (f *Feature) Ranges() (out []Range) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, key := range slices.SortedFunc(maps.Keys(f.published), portKey.compare) {
		if p := f.published[key]; p.inRange(key) && !p.closed && !key.floating.IsValid() {
			out = append(out, Range{p.name + "." + p.network.Name, key.binding(p.port, p.count)})
		}
	}
	return out
}
