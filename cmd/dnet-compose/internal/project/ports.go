package project

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// AnyIPv4 is the address with which a port is published for IPv4 only.
const AnyIPv4 = "0.0.0.0"

// SplitPorts divides a service's ports. published has the ports that a dnet service can publish on every host, in the
// syntax of LabelPublish, with consecutive ports merged into ranges. kept has the ports that Docker must publish for
// each container.
func SplitPorts(ports []types.ServicePortConfig) (published []string, kept []types.ServicePortConfig) {
	for len(ports) > 0 {
		first := ports[0]
		hostPortNumber, err := strconv.Atoi(first.Published)
		address := strings.Trim(first.HostIP, "[]")
		dockerChooses := err != nil || hostPortNumber == 0 // no host port, or a range to choose from
		if dockerChooses || first.Mode == "host" || address == "::1" {
			first.Extensions = nil // the port is written to the override, which needs no x- keys
			kept = append(kept, first)
			ports = ports[1:]
			continue
		}

		count := countRange(ports, hostPortNumber)
		ports = ports[count:]

		protocol := cmp.Or(first.Protocol, "tcp")
		text := portRange(hostPortNumber, count) + ":" + portRange(int(first.Target), count) + "/" + protocol
		switch address {
		case "": // Docker relays IPv6 clients to an IPv4 container, and dnet does so at [::]
			published = append(published, text, "[::]:"+text)
		case AnyIPv4: // the daemon refuses this address; see checkIPv4Only
			published = append(published, text)
		default:
			published = append(published, net.JoinHostPort(address, text))
		}
	}
	return published, kept
}

// countRange returns how many ports at the start of the list are consecutive. Compose's loader expands a range such as
// 8000-8009 into single ports. firstHostPort is the published port of ports[0].
func countRange(ports []types.ServicePortConfig, firstHostPort int) int {
	first := ports[0]

	count := 1
	for _, next := range ports[1:] {
		isAlike := next.HostIP == first.HostIP && next.Protocol == first.Protocol && next.Mode == first.Mode
		follows := next.Published == strconv.Itoa(firstHostPort+count) && next.Target == first.Target+uint32(count)
		if !isAlike || !follows {
			break
		}
		count++
	}

	return count
}

func portRange(first, count int) string {
	if count == 1 {
		return strconv.Itoa(first)
	}
	return fmt.Sprintf("%d-%d", first, first+count-1)
}

// MaxPorts is how many ports or ranges the daemon lets a service publish.
const MaxPorts = 64

// HostPort is a fixed port of a host. An empty address stands for all.
type HostPort struct {
	Address, Protocol string
	Port              int
}

// HostPortOf returns the host's side of an entry of "ports". Its number is zero if Docker chooses it.
func HostPortOf(port types.ServicePortConfig) HostPort {
	number, _ := strconv.Atoi(port.Published)
	return HostPort{Address: strings.Trim(port.HostIP, "[]"), Protocol: cmp.Or(port.Protocol, "tcp"), Port: number}
}

// Overlaps reports whether two ports cannot both be bound.
func (p HostPort) Overlaps(other HostPort) bool {
	isAny := func(address string) bool {
		parsed, err := netip.ParseAddr(address)
		return err != nil || parsed.IsUnspecified()
	}
	sameAddress := isAny(p.Address) || isAny(other.Address) || p.Address == other.Address
	return p.Port == other.Port && p.Protocol == other.Protocol && sameAddress
}

// FixedPorts returns the fixed host ports that a service lists under "ports" in the Compose file.
func (p *Project) FixedPorts(service string) []HostPort {
	return SelectFixedPorts(p.Services[service].Ports)
}

// SelectFixedPorts returns the host ports that are given as a number, and not left for Docker to choose.
func SelectFixedPorts(ports []types.ServicePortConfig) []HostPort {
	return lists.Filter(lists.Map(ports, HostPortOf), func(port HostPort) bool { return port.Port > 0 })
}
