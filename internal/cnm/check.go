package cnm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file validates the records of networks, endpoints and sandboxes before they are committed.

func invalid(format string, args ...any) error { return E("", Invalid, fmt.Errorf(format, args...)) }

// Check validates a network's settings before the record is committed.
func (n *Network) Check() error {
	if n.Scope != "" && n.Scope != Local && n.Scope != Global {
		return invalid("scope %q: want %q or %q", n.Scope, Local, Global)
	}
	if n.Ingress && (!n.Dynamic || !n.BalancerIP.Is4()) {
		return E("", Unsupported, errors.New("an ingress network comes from the manager of a swarm, with an IPv4 address for this host's load balancer; other services publish ports without one"))
	}
	moreThanConfig := n.ConfigFrom != "" || n.Internal || n.Attachable || n.Scope != ""
	if n.ConfigOnly && moreThanConfig {
		return E("", Forbidden, errors.New("a config-only network cannot use another's configuration, be internal or attachable, or have a scope; set these on the networks that use it"))
	}
	for i, pool := range slices.Concat(n.IPAM.IPv4, n.IPAM.IPv6) {
		if ipv4 := i < len(n.IPAM.IPv4); pool.Pool.IsValid() && pool.Pool.Addr().Is4() != ipv4 {
			return invalid("subnet %q: is of the other address family", pool.Pool)
		}
		if err := pool.Check(); err != nil {
			return err
		}
	}
	return checkServers(n.DNS)
}

// Check validates an endpoint's settings before the record is committed. It also merges consecutive published ports
// into ranges.
func (e *Endpoint) Check() (err error) {
	if e.IPv4.IsValid() && !e.IPv4.Addr().Is4() {
		return invalid("IP address %q: is of the other address family", e.IPv4.Addr())
	}
	if e.IPv6.IsValid() && e.IPv6.Addr().Is4() {
		return invalid("IP address %q: is of the other address family", e.IPv6.Addr())
	}
	for i, prefix := range e.LinkLocal {
		// Link-local addresses are 169.254.0.0/16 (RFC 3927) and fe80::/10 (RFC 4291 section 2.5.6).
		if !prefix.Addr().IsLinkLocalUnicast() {
			return invalid("link-local address %q: is neither in 169.254.0.0/16 nor in fe80::/10", prefix.Addr())
		}
		if slices.Contains(e.LinkLocal[:i], prefix) {
			return invalid("link-local address %q: is given twice", prefix.Addr())
		}
	}
	for _, alias := range e.MyAliases {
		if strings.TrimSpace(alias) == "" {
			return invalid("alias %q: must not be empty", alias)
		}
	}
	if err := cmp.Or(e.checkService(), e.checkFloating()); err != nil {
		return err
	}
	if e.PortBindings, err = checkPorts(e.PortBindings); err != nil {
		return err
	}
	if e.IngressPorts, err = e.checkIngressPorts(); err != nil {
		return err
	}
	return checkServers(e.DNS)
}

// HostGateway can replace the address in a hosts entry. It resolves to the address at which the container reaches the
// host.
const HostGateway = "host-gateway"

// Check validates a sandbox's settings before the record is committed. It also merges consecutive published ports into
// ranges.
func (s *Sandbox) Check() (err error) {
	if s.Namespace.Kind == Given && !strings.HasPrefix(s.Namespace.Path, "/") {
		return invalid("namespace %q: want the absolute path of a network namespace, as /run/netns/web", s.Namespace.Path)
	}
	for what, name := range map[string]string{"host name": s.Hostname, "domain name": s.Domainname} {
		if name == "" {
			continue
		}
		if err := CheckHostName(name); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	if err := s.checkTap(); err != nil {
		return err
	}
	for _, host := range s.ExtraHosts {
		if err := checkHost(host.Name, host.IP, HostGateway); err != nil {
			return err
		}
	}
	for _, update := range s.ParentUpdates {
		if err := checkHost(update.Name, update.IP, ""); err != nil {
			return err
		}
	}
	for what, lines := range map[string][]string{"search domain": s.DNSSearch, "resolver option": s.DNSOptions} {
		for _, text := range lines { // a line break would inject a line into resolv.conf
			if strings.ContainsFunc(text, unicode.IsControl) {
				return invalid("%s %q: must not hold line breaks or other control characters", what, text)
			}
		}
	}
	if s.PortBindings, err = checkPorts(s.PortBindings); err != nil {
		return err
	}
	if err := s.checkAllowList(); err != nil {
		return err
	}
	return checkServers(s.DNS)
}

func checkServers(servers []string) error {
	for _, server := range servers {
		if _, err := netip.ParseAddr(server); err != nil {
			return invalid("name server %q: is not an IP address", server)
		}
	}
	return nil
}

// checkHost validates the name and IP address of a hosts file entry. It also accepts an ip that equals the "word"
// parameter, which is a keyword such as HostGateway.
func checkHost(name, ip, word string) error {
	if err := CheckHostName(name); err != nil {
		return err
	}
	if _, err := netip.ParseAddr(ip); err != nil && ip != word {
		return invalid("host %q: %q is not an IP address", name, ip)
	}
	return nil
}

// CheckHostName returns an error if name cannot be written as a single word in a hosts file. Like resolvers, it does
// not require a valid DNS name.
func CheckHostName(name string) error {
	const op = "check host name"
	if name == "" {
		return E(op, Invalid, errors.New(`name "": is empty`))
	}
	if !utf8.ValidString(name) {
		return E(op, Invalid, fmt.Errorf("name %q: is not UTF-8", name))
	}
	for _, r := range name {
		if r == '#' || unicode.IsSpace(r) || unicode.IsControl(r) {
			return E(op, Invalid, fmt.Errorf("name %q: holds %q, but must be free of blanks, control characters and '#'", name, r))
		}
	}
	return nil
}

// checkPorts validates port bindings and returns them with consecutive ports merged into ranges.
func checkPorts(bindings []PortBinding) ([]PortBinding, error) {
	var out []PortBinding
	for _, b := range bindings {
		if b.HostPortEnd == b.HostPort {
			b.HostPortEnd = 0
		}
		if err := b.check(); err != nil {
			return nil, fmt.Errorf("published port %d: %w", b.Port, err)
		}
		out = append(out, b)
	}
	return mergePorts(out), nil
}

// mergePorts merges consecutive ports into ranges, in whatever order they are given: Docker sends a range port by port,
// unsorted. A range takes the place of its lowest port, and all other bindings keep their order.
func mergePorts(bindings []PortBinding) []PortBinding {
	if len(bindings) < 2 {
		return bindings
	}
	out, ascending := slices.Clone(bindings), make([]int, len(bindings))
	for i := range ascending {
		ascending[i] = i
	}
	slices.SortFunc(ascending, func(i, j int) int { return cmp.Or(cmp.Compare(out[i].Port, out[j].Port), cmp.Compare(i, j)) })
	// Bindings can be merged only if they differ in nothing but their ports, and have the same offset from host port to
	// container port.
	latest := make(map[PortBinding]int)
	for _, i := range ascending {
		b, kind := out[i], out[i]
		kind.Port, kind.PortEnd, kind.HostPort = 0, 0, b.HostPort-b.Port
		if last, found := latest[kind]; found && b.follows(out[last]) {
			out[last].PortEnd, out[i] = max(b.Port, b.PortEnd), PortBinding{}
		} else {
			latest[kind] = i
		}
	}
	// The copy keeps the record from holding on to the memory of thousands of merged bindings.
	return slices.Clone(slices.DeleteFunc(out, func(b PortBinding) bool { return b == PortBinding{} }))
}

// KeepPorts chooses between a sandbox's recorded port bindings and the newly checked ones. It returns the recorded bindings
// if the checked ones are the same ports merged into ranges, and otherwise the checked ones. A record has unmerged
// ports if a declaration has added some, and in the oldest stored data. These ports are reserved as recorded, so reserving the
// merged range would conflict with them.
func KeepPorts(recorded, checked []PortBinding) []PortBinding {
	if slices.Equal(mergePorts(recorded), checked) {
		return recorded
	}
	return checked
}

func (b PortBinding) check() error {
	protocol := netstate.Protocol(b.Protocol)
	switch {
	case protocol != netstate.TCP && protocol != netstate.UDP && protocol != netstate.SCTP:
		return invalid("protocol %s has no ports; want tcp, udp or sctp", protocol)
	case b.Port == 0:
		return invalid("the container's port is 0; want 1 to 65535")
	case b.PortEnd != 0 && b.PortEnd < b.Port:
		return invalid("the range of the container's ports ends before it starts")
	case b.HostPortEnd != 0 && b.HostPortEnd < b.HostPort:
		return invalid("the range of host ports ends before it starts")
	case b.HostPort == 0 && b.HostPortEnd != 0:
		return invalid("the range of host ports starts at 0; want 1 to 65535, or no range")
	}
	return nil
}

// checkIngressPorts validates and returns the service ports that are published on all hosts. If there are at most
// maxIngressPorts ports, each gets its own binding, which is the form that stored records have.
// Otherwise consecutive ports are merged into ranges.
func (e *Endpoint) checkIngressPorts() ([]PortBinding, error) {
	var out []PortBinding
	count := 0
	for _, b := range e.IngressPorts {
		if b.HostPort == 0 {
			b.HostPort = b.Port
		}
		b.HostIP = b.HostIP.Unmap()
		err := cmp.Or(b.check(), b.checkIngressAddress())
		switch {
		case err != nil:
		case e.Service == "" && !e.Balanced:
			err = invalid("it is published for a service; name the service that the endpoint is a backend of")
		case b.IP.IsValid():
			err = invalid("it is forwarded to all backends; omit the container's address")
		case b.HostPortEnd != 0 && b.HostPortEnd != b.HostPort:
			err = invalid("all hosts publish the same port; name one, and no range to choose from")
		case int(b.HostPort)+b.Count()-1 > math.MaxUint16:
			err = invalid("the range of host ports exceeds 65535")
		}
		if err != nil {
			return nil, fmt.Errorf("port %d of a service: %w", b.Port, err)
		}
		count += b.Count()
		b = b.Slice(0, b.Count())
		b.HostPortEnd, b.Sandbox, b.Proxy, b.Held = 0, false, false, false
		if last := len(out) - 1; last >= 0 && b.follows(out[last]) {
			out[last].PortEnd = max(b.Port, b.PortEnd)
		} else {
			out = append(out, b)
		}
	}
	if count <= maxIngressPorts {
		return singlePorts(out), nil
	}
	if len(out) > maxIngressPorts { // a shorter list keeps the form that stored records have
		out = mergePorts(out)
	}
	return out, checkIngressRanges(out)
}

func singlePorts(ranges []PortBinding) (out []PortBinding) {
	for _, b := range ranges {
		for i := range b.Count() {
			out = append(out, b.Slice(i, 1))
		}
	}
	return out
}

func checkIngressRanges(ranges []PortBinding) error {
	if len(ranges) > maxIngressPorts {
		return invalid("a service can publish %d ports or ranges of ports; publish fewer", maxIngressPorts)
	}
	for _, b := range ranges {
		if b.HostIP.IsLoopback() && b.Count() > MostProxiedPorts {
			return invalid("ports %d-%d of a service: a range on %s can have %d ports; publish fewer, or name another address", b.Port, b.PortEnd, b.HostIP, MostProxiedPorts)
		}
	}
	return nil
}

// checkIngressAddress returns an error if a service's port cannot be published on b.HostIP. The address must be unset,
// ::, 127.0.0.1, or a unicast address that is not link-local. [Network.CheckServicePorts] decides on 0.0.0.0.
func (b PortBinding) checkIngressAddress() error {
	switch a := b.HostIP; {
	case !a.IsValid(), a.IsUnspecified() && !b.Floating:
	case a.IsUnspecified():
		return invalid("%s is the unspecified address; omit it to publish on all addresses", a)
	case a == netip.AddrFrom4([4]byte{127, 0, 0, 1}):
		if netstate.Protocol(b.Protocol) == netstate.SCTP {
			return invalid("SCTP cannot be published on %s; name another address", a)
		}
	case !a.IsGlobalUnicast() || a.Zone() != "":
		return invalid("a service cannot answer at %s; want [::], 127.0.0.1, or a unicast address that is not link-local", a)
	}
	return nil
}

// maxIngressPorts is the maximum number of ports and port ranges that a service may publish. Each one needs a few
// hundred nftables map elements on every host.
const maxIngressPorts = 64

// MostProxiedPorts is the maximum number of ports in a service's published range that is also served on the host's
// loopback address. The userland proxy that serves that address needs a socket for each port.
const MostProxiedPorts = 256

// follows reports whether b directly continues the preceding binding (the "before" parameter), so that the two can be
// merged into one port range. Both the container ports and the host ports must be consecutive.
func (b PortBinding) follows(before PortBinding) bool {
	count := uint16(before.Count())
	return before.HostPort != 0 && b.HostPortEnd == 0 && before.HostPortEnd == 0 &&
		before.Protocol == b.Protocol && before.IP == b.IP && before.HostIP == b.HostIP && before.Held == b.Held && before.Floating == b.Floating &&
		b.Port > before.Port && b.Port-before.Port == count && b.HostPort-before.HostPort == count && b.HostPort > before.HostPort
}

// Check returns an error if the address range, gateway or an auxiliary address lies outside the subnet. An unspecified
// subnet, such as 0.0.0.0/8, requests any subnet of that length, so no address can be checked against it.
func (c PoolConfig) Check() error {
	if c.SubPool.IsValid() && (!c.Pool.IsValid() || !c.Pool.Contains(c.SubPool.Addr()) || c.SubPool.Bits() < c.Pool.Bits()) {
		return invalid("address range %q: is not within the subnet %q", c.SubPool, c.Pool)
	}
	if err := c.checkAddress("gateway", c.Gateway); err != nil {
		return err
	}
	for name, address := range c.Aux {
		what := fmt.Sprintf("auxiliary address %q", name)
		if !address.IsValid() {
			return invalid("%s: is empty", what)
		}
		if err := c.checkAddress(what, address); err != nil {
			return err
		}
	}
	return nil
}

func (c PoolConfig) checkAddress(what string, address netip.Addr) error {
	switch {
	case !address.IsValid():
	case !c.Pool.IsValid() || c.Pool.Addr().IsUnspecified():
		return invalid("%s %q: needs a subnet to be in", what, address)
	case !c.Pool.Contains(address):
		return invalid("%s %q: is not in the subnet %q", what, address, c.Pool)
	}
	return nil
}
