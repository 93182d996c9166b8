package diag

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// EnableForwarding returns a command that the user can run to turn on the given IP forwarding sysctl. If the engine
// manages that sysctl, the command is "dnet repair", which enables forwarding for containers only. Otherwise the
// command enables forwarding for all links.
func (s *Scene) EnableForwarding(key string) string {
	if slices.ContainsFunc(HostSettings(s.Records), func(setting netstate.Sysctl) bool { return setting.Key == key }) {
		return "dnet repair"
	}
	return s.ForwardCommand(key) + " # the host then routes between all links, unless your firewall prevents it"
}

// ForwardCommand returns a shell command that enables forwarding for all links without losing routes learned from IPv6
// router advertisements.
func (s *Scene) ForwardCommand(key string) string {
	command := "sysctl -w "
	if key == KeyForward6 {
		for _, link := range s.AdvertisedLinks() {
			command += AcceptRA(link.Name) + " "
		}
	}
	return command + strings.ReplaceAll(key, "/", ".") + "=1"
}

// AdvertisedLinks returns the host's uplinks that have accept_ra=1. Such a link ignores IPv6 router advertisements once
// IP forwarding is enabled.
func (s *Scene) AdvertisedLinks() []survey.Link {
	return slices.DeleteFunc(slices.Clone(s.Machine.Host.Links), func(l survey.Link) bool {
		routed := slices.ContainsFunc(s.Machine.Host.Routes, func(r survey.Route) bool { return r.Link == l.Name && r.Gateway.IsValid() })
		isUplink := routed || l.Kind == ""
		return l.AcceptRA != 1 || !isUplink || !l.Up || l.Loop || l.Master != ""
	})
}

// AcceptRA returns the sysctl assignment accept_ra=2 for a link. It uses slashes because a link name may contain dots.
func AcceptRA(link string) string {
	return shellcmd.Word("net/ipv6/conf/" + link + "/accept_ra=2")
}

// FixSharedMAC is the advice for two containers with the same MAC address.
const FixSharedMAC = "re-create one of them with another MAC address, or without asking for one"

// gatewayIPv6Cures names the two ways to give Docker's containers on an overlay network an IPv6 default route.
const gatewayIPv6Cures = "re-create the network with the option " + cnm.OptOneInterface + "=true, with which docker ps shows no ports; " +
	"or give the gateway IPv6, which changes every container that uses it, Swarm's too: stop those, and run: " +
	"docker network rm docker_gwbridge && docker network create --ipv6 -o com.docker.network.bridge.name=docker_gwbridge docker_gwbridge"

// LacksGateway6 reports whether an endpoint's network has IPv6, while the Docker bridge with its container's default route has none.
func (s *Scene) LacksGateway6(ep *cnm.Endpoint) bool {
	sb := s.Sandboxes[ep.SandboxID]
	return sb != nil && ep.SeeksGateway && ep.IPv6.IsValid() && sb.Runtime.Uplink.IPv4.IsValid() && !sb.Runtime.Uplink.IPv6.IsValid()
}

// GatewayWithoutIPv6 returns the cause and the advice for a container whose Docker bridge has no IPv6.
func (s *Scene) GatewayWithoutIPv6(sb *cnm.Sandbox) (cause, cure string) {
	if sb.Runtime.Uplink.Gateway != "" {
		return "Docker's gateway " + cnm.GatewayNetwork + " has no IPv6", gatewayIPv6Cures
	}
	way, _ := s.Machine.Host.Way(sb.Runtime.Uplink.IPv4)
	return fmt.Sprintf("Docker's bridge %q has the default route, and no IPv6", way.Link), "re-create that bridge's Docker network with --ipv6"
}

// FixLoopback is the advice for a server that listens only on loopback.
const FixLoopback = "configure the server to listen on 0.0.0.0 or ::"

const (
	// KillSwitch describes a container that blocks DNS queries itself.
	KillSwitch = "its own firewall or VPN route stops DNS queries, and the host sends none in its place"
	// FixKillSwitch is the advice for such a container.
	FixKillSwitch = "start it with a name server that it can reach, such as its VPN's: dnet run --dns ADDRESS"
)

// AcceptMarkFix is the command that makes Docker's nftables rules accept connections to published services.
const AcceptMarkFix = "dnet setup docker --restart # sets bridge-accept-fwmark to " + netstate.ServiceMarkText

// DockerDNSFix makes Docker's DNS server pass on the queries that it cannot answer to dnet's.
const DockerDNSFix = "dnet setup docker --restart # makes the daemon the containers' DNS server"

// AddBackend returns the advice for a service without backends.
func AddBackend(network, service string) string {
	return "add a backend: " + shellcmd.New("dnet run").Flag("--network", network).Flag("--service", service).Program("PROGRAM").String()
}

// DoctorThere is the advice for a fault on another host.
const DoctorThere = "run on that host, and apply the fix that it prints: dnet doctor"

// ListPolicies is the advice when a policy refuses a client.
const ListPolicies = "list the policies: dnet policy ls"

// GiveIPv6 returns the advice for a service on a network whose backends have no IPv6 default route.
func GiveIPv6(n *cnm.Network) string {
	if n.EnableIPv6 {
		return "give the backends an IPv6 default route (dnet doctor on their hosts says how)"
	}
	return fmt.Sprintf("re-create network %q with --ipv6", n.Name)
}

// ProxyRefusal says why the userland proxy refuses an IPv6 client of a service, and what to do.
func ProxyRefusal(r cnm.RelayRefusal, a engine.PublishedService) (reason, next string) {
	next = "run a backend on this host, or " + GiveIPv6(a.Network)
	switch r {
	case cnm.RelayNoIPv4:
		return "the backends are on other hosts, and this one has no IPv4 address to connect from", next
	case cnm.RelayUnknownPolicies:
		return "a backend on another host has policies of its other networks, which this host cannot check", next
	case cnm.RelayDenied:
		return "the policies of a backend do not allow the client's address", ListPolicies
	}
	return "no backend with IPv4 is ready", "list its backends: " + shellcmd.Line("dnet service inspect", a.Service+"."+a.Network.Name)
}
