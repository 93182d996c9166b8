package cni

import (
	"context"
	"encoding/json"
	"net/netip"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/internal/util/subnets"
)

// netavarkNetwork is a network as podman stores it. Absent fields are zero.
type netavarkNetwork struct {
	Name string `json:"name"`
	// Interface is the bridge or parent link given with "podman network create --interface-name".
	Interface   string            `json:"network_interface"`
	Subnets     []netavarkSubnet  `json:"subnets"`
	Routes      []json.RawMessage `json:"routes"`
	IPv6        bool              `json:"ipv6_enabled"`
	Internal    bool              `json:"internal"`
	DNS         bool              `json:"dns_enabled"`
	DNSServers  []string          `json:"network_dns_servers"`
	Options     map[string]string `json:"options"`
	IPAMOptions map[string]string `json:"ipam_options"`
}

type netavarkSubnet struct {
	Subnet  string         `json:"subnet"`
	Gateway string         `json:"gateway,omitempty"`
	Range   *netavarkRange `json:"lease_range,omitempty"`
}

type netavarkRange struct {
	First string `json:"start_ip,omitempty"`
	Last  string `json:"end_ip,omitempty"`
}

// The podman network options that the plugin interprets itself. All others go to the driver.
const (
	// netavarkExisting is the option that names an existing network of the daemon to use, instead of creating one.
	netavarkExisting = "network"
	netavarkDriver   = "driver"
	netavarkSocket   = "socket"
)

// netavarkIPAM is the IPAM driver name that we store in podman's network record. It must not be "host-local" or empty,
// for which podman would allocate addresses itself, or "none", for which podman turns off DNS.
const netavarkIPAM = "dnet"

// place returns a minimal configuration, with just enough to connect to the daemon.
func (in *netavarkNetwork) place() *configuration {
	c := &configuration{name: in.Name, socket: in.Options[netavarkSocket], execRoot: DefaultExecRoot, lockTimeout: defaultLockTimeout}
	if c.socket == "" {
		c.socket = apiconn.DefaultAddress
	}
	return c
}

// configuration converts podman's network to the plugin's configuration.
func (in *netavarkNetwork) configuration() (*configuration, error) {
	c := in.place()
	n := &c.network
	*n = network{Name: in.Name, Driver: defaultDriver, Internal: in.Internal, Options: make(map[string]string), podman: in.Name}
	n.given = map[string]bool{"internal": in.Internal, "ipv6": in.IPv6, "subnets": len(in.Subnets) > 0}
	for key, value := range in.Options {
		switch key {
		case netavarkExisting:
			n.Name, n.existing = value, true
		case netavarkDriver:
			n.Driver, n.given["driver"] = value, true
		case "mtu":
			n.Options[optMTU] = value
		case netavarkSocket:
		default:
			n.Options[key] = value
		}
	}
	if n.Driver == "null" || n.Driver == "host" {
		return nil, invalid("option \"driver\" with value %q: gives a container no interface; want bridge, overlay, macvlan or ipvlan", n.Driver)
	}
	switch {
	case in.Interface == "":
	case n.Driver == "bridge":
		n.Options[optBridge] = in.Interface
	case n.Driver == "macvlan", n.Driver == "ipvlan":
		n.Options["parent"] = in.Interface
	default:
		return nil, invalid("interface name %q: networks of the driver %q have no interface to name; omit it", in.Interface, n.Driver)
	}
	n.given["options"] = len(n.Options) > 0
	for _, s := range in.Subnets {
		pool, err := s.pool()
		if err != nil {
			return nil, err
		}
		n.Subnets = append(n.Subnets, pool)
	}
	n.Subnets = normal(n.Subnets)
	n.IPv4, n.IPv6 = families(n.Subnets)
	n.IPv6 = n.IPv6 || in.IPv6
	return c, nil
}

// pool converts podman's subnet to the plugin's form.
func (s netavarkSubnet) pool() (subnet, error) {
	out := subnet{Subnet: s.Subnet, Gateway: s.Gateway}
	pool, err := netip.ParsePrefix(s.Subnet)
	if err != nil || pool != pool.Masked() {
		return out, invalid("subnet %q: want one such as 10.20.0.0/16", s.Subnet)
	}
	if s.Range == nil || *s.Range == (netavarkRange{}) {
		return out, nil
	}
	first, last, err := subnets.Bounds(pool, s.Range.First, s.Range.Last)
	if err != nil {
		return out, invalid("range of addresses: %s", err)
	}
	covered, ok := subnets.Covering(first, last, pool)
	if !ok { // podman omits a range's first address: it writes 10.0.0.128/25 as 10.0.0.129 to 10.0.0.255
		covered, ok = subnets.Covering(first.Prev(), last, pool)
	}
	if !ok {
		return out, invalid("range of addresses from %s to %s: want a subnet that is a part of %s, such as 10.20.8.0/24", first, last, pool)
	}
	if covered != pool {
		out.Range = covered.String()
	}
	return out, nil
}

// create creates the daemon's network for a podman network, unless it exists, and returns the record for podman to
// store. Podman does not notify plugins when it deletes a network.
func (call NetavarkCall) create(ctx context.Context, text []byte) (any, error) {
	var in netavarkNetwork
	var record map[string]any
	if err := json.Unmarshal(text, &in); err != nil {
		return nil, invalid("input: %s", err)
	}
	if err := json.Unmarshal(text, &record); err != nil {
		return nil, invalid("input: %s", err)
	}
	if record == nil {
		return nil, invalid("input: want a network, not null")
	}
	if err := in.check(); err != nil {
		return nil, err
	}
	if in.Options == nil {
		in.Options = make(map[string]string)
	}
	if host := call.Environment("DNET_HOST"); host != "" && in.Options[netavarkSocket] == "" {
		in.Options[netavarkSocket] = host // store the address, because podman's cleanup process runs without DNET_HOST
	}
	c, err := in.configuration()
	if err != nil {
		return nil, err
	}
	b, err := Process{}.openBackend(ctx, commandAdd, c)
	if err != nil {
		return nil, err
	}
	made, err := b.agreed(ctx)
	if err != nil {
		return nil, err
	}
	if made.Labels[labelPodman] != in.Name || made.Type != c.network.Driver {
		in.Options[netavarkExisting] = made.Name // refer to the network by name, because podman's record is not enough to re-create it
	}
	record["options"], record["subnets"] = in.Options, subnetsForPodman(made.Subnets)
	record["internal"], record["ipv6_enabled"] = made.Internal, made.EnableIPv6
	record["ipam_options"] = map[string]string{"driver": netavarkIPAM}
	return record, nil
}

// check rejects settings that would have no effect.
func (in *netavarkNetwork) check() error {
	if kind := in.IPAMOptions["driver"]; kind != "" && kind != "none" && kind != netavarkIPAM {
		return invalid("IPAM driver %q: podman would allocate addresses unknown to other hosts and programs; omit --ipam-driver so that the daemon allocates them", kind)
	}
	if len(in.Routes) > 0 {
		return invalid("route %s: containers only get a default route via the network's gateway; omit it", in.Routes[0])
	}
	for _, server := range in.DNSServers {
		if _, err := netip.ParseAddr(server); err != nil {
			return invalid("DNS server %q: want an IP address", server)
		}
	}
	return nil
}

// agreed returns the daemon's network for a podman network, creating it if it is missing. It fails if the existing
// network's settings differ from podman's request. As an exception, an unused local network left over from an earlier
// podman network of that name is replaced.
func (b *backend) agreed(ctx context.Context) (httpapi.Network, error) {
	want := &b.conf.network
	for again := true; ; again = false {
		id, _, release, err := b.network(ctx)
		if err != nil {
			return httpapi.Network{}, err
		}
		is, err := b.getNetwork(ctx, id)
		release()
		if err != nil {
			return is, err
		}
		differs := want.disagrees(is)
		if differs == "" {
			return is, nil
		}
		isOld := is.Labels[labelPodman] == want.podman && is.Scope == string(cnm.Local) && len(is.Endpoints) == 0
		if !again || !isOld {
			return is, invalid("network %q: already exists in the daemon with different settings (%s); match them, choose another name, or delete it first: %s",
				is.Name, differs, shellcmd.Line("dnet network rm", is.Name))
		}
		if err := ignoreGone(b.deleteNetwork(ctx, id)); err != nil {
			return is, err
		}
	}
}

func subnetsForPodman(all []httpapi.Subnet) []netavarkSubnet {
	out := []netavarkSubnet{}
	for _, s := range all {
		if s.Pool.Bits() == 0 {
			continue // a /0 pool comes from an IPAM driver that manages no addresses
		}
		one := netavarkSubnet{Subnet: s.Pool.String()}
		if s.Gateway.IsValid() {
			one.Gateway = s.Gateway.String()
		}
		if s.Range.IsValid() {
			one.Range = &netavarkRange{s.Range.Addr().String(), subnets.Last(s.Range).String()}
		}
		out = append(out, one)
	}
	return out
}
