package httpserver

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

func (s *Server) summary(ep *engine.Endpoint) httpapi.EndpointSummary {
	return httpapi.EndpointSummary{Name: ep.Name, ID: ep.ID, Network: s.networkName(ep.NetworkID)}
}

// networkView converts a network to its API form. If the holders parameter is true, the result also lists the user of
// each allocated address.
func (s *Server) networkView(n *engine.Network, holders bool) httpapi.Network {
	out := httpapi.Network{
		Name: n.Name, ID: n.ID, Type: n.Driver, Endpoints: []httpapi.EndpointSummary{},
		Scope: string(n.Scope), Created: n.Created, Labels: n.Labels, DriverOpts: n.Options,
		EnableIPv4: n.EnableIPv4, EnableIPv6: n.EnableIPv6, Internal: n.Internal, Attachable: n.Attachable, HostAccess: n.HostAccess,
		DNS: n.DNS, IPAMDriver: n.IPAM.Driver, IPAMOpts: n.IPAM.Options, Subnets: []httpapi.Subnet{},
	}
	out.HostLinks, out.Encryption = hostLinks(s.engine.DriverParts(n)), encryptionOf(s.engine.Plan(n))
	for _, one := range n.Superseded {
		out.Superseded = append(out.Superseded, httpapi.Supersession(one))
	}
	for _, claim := range n.NameClaims {
		out.Names = append(out.Names, httpapi.NameClaim{Name: claim.Name, Projects: claim.Projects})
	}
	out.KeptNames, out.Holds = keptNamesView(n.KeptNames), holdsView(cnm.HoldsIn(s.engine.View(), n.ID))
	for _, ep := range s.endpoints(n.ID) {
		out.Endpoints = append(out.Endpoints, s.summary(ep))
	}
	// Ignore the error: a network that was just deleted has no addresses in use.
	used, _ := s.engine.AddressUse(n.ID)
	for _, subnet := range used {
		view := httpapi.Subnet{Pool: subnet.Pool, Range: subnet.Range, Gateway: subnet.Gateway, Used: len(subnet.Holders)}
		if subnet.Known {
			view.Available = new(subnet.Available)
		}
		if holders {
			view.Holders = []httpapi.Holder{}
			for _, h := range subnet.Holders {
				view.Holders = append(view.Holders, httpapi.Holder(h))
			}
		}
		out.Subnets = append(out.Subnets, view)
	}
	return out
}

// encryptionOf returns httpapi.Encrypted or httpapi.NotEncrypted, depending on whether a network's traffic between
// hosts is encrypted. It returns "" for a network without tunnels.
func encryptionOf(plan cnm.Plan) string {
	switch {
	case plan.Encrypted, plan.Channeled:
		return httpapi.Encrypted
	case plan.Tunnel:
		return httpapi.NotEncrypted
	}
	return ""
}

// mtuInside returns the MTU of the container's interface, or zero if it is inherited from the parent link.
func mtuInside(parts []netstate.Part) int {
	for _, part := range parts {
		for _, link := range part.Links {
			if part.Namespace != "" && link.MTU == 0 && link.Parent == "" {
				return netstate.DefaultMTU
			} else if part.Namespace != "" {
				return link.MTU
			}
		}
	}
	return 0
}

// hostLinks returns the names of the links that a desired kernel state has in the host's namespace.
func hostLinks(parts []netstate.Part) []string {
	var out []string
	for _, part := range parts {
		for _, link := range part.Links {
			if part.Namespace == "" {
				out = append(out, link.Name)
			}
		}
	}
	return out
}

// composeServiceOf returns the Compose project and service that a container's labels name.
func composeServiceOf(labels map[string]string) (project, service string) {
	return plaintext.Sanitize(labels["com.docker.compose.project"]), plaintext.Sanitize(labels["com.docker.compose.service"])
}

func imageRightsView(rights []cnm.ImageRight) (out []httpapi.ImageRight) {
	for _, right := range rights {
		out = append(out, httpapi.ImageRight{Policy: plaintext.Sanitize(right.Policy), Labels: plaintext.Sanitize(right.Labels)})
	}
	return out
}

func (s *Server) endpointView(e *engine.Endpoint) httpapi.Endpoint {
	v := s.engine.View()
	out := httpapi.Endpoint{
		EndpointSummary: s.summary(e), NetworkID: e.NetworkID, Created: e.Created, Labels: e.Labels,
		SandboxID: e.SandboxID, Interface: e.Interface, Priority: e.Priority,
		MyAliases: e.MyAliases, Aliases: e.Aliases, Anonymous: e.Anonymous, DNS: e.DNS, DriverOpts: e.Options,
		ExposedPorts: portNames(e.ExposedPorts),
	}
	parts := s.engine.Parts(e.Owner())
	out.HostLinks, out.MTU = hostLinks(parts), mtuInside(parts)
	if sb := v.Sandbox(e.SandboxID); sb != nil {
		out.Container, out.ContainerName = sb.ContainerID, cnm.RuntimeName(sb, []*engine.Endpoint{e})
		labels := cnm.LabelsOf(e, sb)
		out.ComposeProject, out.ComposeService = composeServiceOf(labels)
		out.ImageRights = imageRightsView(cnm.EndingImageRights(v, sb))
		out.SourceUnchecked = cnm.RoutesOnOverlay(v, sb.ID)
		if n := v.Network(e.NetworkID); n != nil && len(n.Policies) > 0 {
			out.Policies = selecting(n, labels)
		}
	}
	if n := v.Network(e.NetworkID); n != nil {
		out.NetworkLinks = hostLinks(s.engine.DriverParts(n))
	}
	if e.Lease != nil {
		out.Lease = &httpapi.Lease{Server: e.Lease.Server, ClientID: e.Lease.ClientID, End: e.Lease.End}
	}
	if !e.MAC.IsZero() {
		out.MAC = e.MAC.String()
	}
	for _, prefix := range append([]netip.Prefix{e.IPv4, e.IPv6}, e.LinkLocal...) {
		if prefix.IsValid() {
			out.Addresses = append(out.Addresses, prefix)
		}
	}
	for _, gateway := range []netip.Addr{e.Gateway4, e.Gateway6} {
		if gateway.IsValid() {
			out.Gateways = append(out.Gateways, gateway)
		}
	}
	for _, route := range e.Routes {
		out.Routes = append(out.Routes, httpapi.Route(route))
	}
	ports := e.Published
	// If the endpoint has no published ports yet, show its requested ports instead. Do not do so for an overlay
	// endpoint that is in a sandbox, because those ports are already shown on the endpoint with the container's default
	// route.
	if n := v.Network(e.NetworkID); ports == nil && (e.SandboxID == "" || n == nil || n.Driver != "overlay") {
		ports = e.PortBindings
	}
	out.Ports, out.IngressPorts = mappings(ports), mappings(e.IngressPorts)
	out.Ports = append(out.Ports, runtimePorts(v, e)...)
	out.Service, out.HealthCheck, out.PreferLocal = e.Service, e.HealthCheck, e.PreferLocal
	if len(e.IngressPorts) > 0 {
		out.Warnings = s.portWarnings(v.Network(e.NetworkID), e.Service)
	}
	if e.Balanced {
		s.addBalance(&out, e)
	}
	if e.Disabled {
		membership := membershipView(s.engine.Member(s.engine.Context(), e))
		out.Membership = &membership
	}
	return out
}

// addBalance fills in the fields that only a load-balanced service has.
func (s *Server) addBalance(out *httpapi.Endpoint, e *engine.Endpoint) {
	out.Floating, out.Warnings = s.floatingOf(e.NetworkID, e.Name), s.portWarnings(s.engine.View().Network(e.NetworkID), e.Name)
	if status, is := s.engine.Service(s.engine.Context(), e.NetworkID, e.ID); is {
		balance := statusView(status)
		for _, member := range balance.Members {
			out.Members = append(out.Members, member.Name)
		}
		out.Balance = &balance
	}
}

// runtimePorts returns the ports that Docker itself publishes for a container. They belong to no endpoint, so they are
// shown on the container's first endpoint.
func runtimePorts(v *cnm.View, e *engine.Endpoint) []httpapi.PortMapping {
	sb := v.Sandbox(e.SandboxID)
	if sb == nil || len(sb.Runtime.Published) == 0 || slices.IndexFunc(v.Members(sb.ID), func(ep *engine.Endpoint) bool { return ep.ID == e.ID }) != 0 {
		return nil
	}
	return mappings(sb.Runtime.Published)
}

// sandboxView converts a sandbox to its API form. Its endpoints are ordered by default route priority.
func (s *Server) sandboxView(sb *engine.Sandbox) httpapi.Sandbox {
	kind := sb.Namespace.Kind
	out := httpapi.Sandbox{
		ID: sb.ID, Key: s.engine.Key(sb), ContainerID: sb.ContainerID, Created: sb.Created,
		Host: kind == cnm.HostNamespace, External: kind == cnm.Awaited || kind == cnm.Bound, Ready: kind != cnm.Awaited,
		NamespaceIdentity: sb.Namespace.Identity, Hostname: sb.Hostname, Domainname: sb.Domainname,
		HostsPath: sb.HostsPath, ResolvConfPath: sb.ResolvConfPath, DNS: sb.DNS, DNSSearch: sb.DNSSearch,
		DNSOptions: sb.DNSOptions, ExposedPorts: portNames(sb.ExposedPorts), Ports: mappings(sb.PortBindings),
		Labels: sb.Labels, RuntimeName: cnm.RuntimeName(sb, s.engine.View().Members(sb.ID)),
	}
	egress := cnm.EgressOf(s.engine.View(), sb)
	out.Restricted = len(cnm.ContainerRules(s.engine.View(), sb)) > 0 || (egress.Selected() && !egress.Audit)
	if sb.AllowList != nil {
		out.Allow = sb.AllowList.Egress.Texts()
	}
	out.RuntimePorts = mappings(sb.Runtime.Published)
	if sb.Runtime.Namespace != "" {
		out.Key = sb.Runtime.Namespace
	}
	if len(sb.Runtime.Labels) > 0 {
		out.Labels = make(map[string]any)
		for key, value := range sb.Runtime.Labels {
			out.Labels[key] = value
		}
		maps.Copy(out.Labels, sb.Labels)
	}
	for _, host := range sb.ExtraHosts {
		out.ExtraHosts = append(out.ExtraHosts, httpapi.ExtraHost{Name: host.Name, Address: host.IP})
	}
	if owner, ok := OwnerOf(sb.Labels); ok {
		out.Lifetime, out.OwnerPID = httpapi.LifetimeProcess, owner.PID
	}
	for _, ep := range s.engine.Members(sb.ID) {
		out.Endpoints = append(out.Endpoints, s.endpointView(ep))
	}
	return out
}

// OwnerOf returns the process that a sandbox's lifetime is tied to, from the sandbox's labels, and reports whether
// there is one.
func OwnerOf(labels map[string]any) (Owner, bool) {
	if labels[LabelLifetime] != httpapi.LifetimeProcess {
		return Owner{}, false
	}
	pid, _ := labels[LabelOwnerPID].(string)
	start, _ := labels[LabelOwnerStart].(string)
	number, pidErr := strconv.Atoi(pid)
	ticks, startErr := strconv.ParseUint(start, 10, 64)
	return Owner{PID: number, Start: ticks}, pidErr == nil && startErr == nil
}

// ownerLabels returns the labels that OwnerOf reads. The values are strings, because numbers lose precision in a JSON
// round trip.
func ownerLabels(o Owner) map[string]any {
	return map[string]any{
		LabelLifetime: httpapi.LifetimeProcess, LabelOwnerPID: strconv.Itoa(o.PID), LabelOwnerStart: strconv.FormatUint(o.Start, 10),
	}
}

func mappings(bindings []cnm.PortBinding) []httpapi.PortMapping {
	var out []httpapi.PortMapping
	for _, b := range bindings {
		m := httpapi.PortMapping{
			Protocol: netstate.Protocol(b.Protocol).String(), ContainerPort: b.Port, ContainerPortEnd: b.PortEnd,
			HostIP: b.HostIP, HostPort: b.HostPort, HostPortEnd: b.HostPortEnd, Held: b.Held,
		}
		if n := b.Count(); n > 1 && b.HostPort != 0 {
			m.HostPortEnd = b.HostPort + uint16(n-1)
		}
		out = append(out, m)
	}
	return out
}

func portNames(ports []cnm.Port) []string {
	var out []string
	for _, p := range ports {
		out = append(out, strconv.Itoa(int(p.Port))+"/"+netstate.Protocol(p.Protocol).String())
	}
	return out
}

// statisticsView returns the counters of a sandbox's interfaces.
func (s *Server) statisticsView(ctx context.Context, sb *engine.Sandbox) (httpapi.SandboxStatistics, error) {
	out := httpapi.SandboxStatistics{SandboxID: sb.ID, ContainerID: sb.ContainerID, Interfaces: []httpapi.InterfaceStatistics{}}
	counters, err := s.engine.InterfaceStatistics(ctx, sb.ID)
	if err != nil {
		return out, err
	}
	networks := make(map[string]string)
	for _, ep := range s.engine.Members(sb.ID) {
		networks[ep.Interface] = s.networkName(ep.NetworkID)
	}
	for _, name := range slices.Sorted(maps.Keys(counters)) {
		c := counters[name]
		out.Interfaces = append(out.Interfaces, httpapi.InterfaceStatistics{
			Name: name, Network: networks[name],
			RxBytes: c.RxBytes, RxPackets: c.RxPackets, RxErrors: c.RxErrors, RxDropped: c.RxDropped,
			TxBytes: c.TxBytes, TxPackets: c.TxPackets, TxErrors: c.TxErrors, TxDropped: c.TxDropped,
		})
	}
	return out, nil
}
