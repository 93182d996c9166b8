package cni

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/setting"
	"github.com/docker/libnetwork/internal/util/apiconn"
	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/internal/util/subnets"
)

// netavarkNetwork is a network as podman stores it. Absent fields are zero.
type netavarkNetwork struct {
	Name string `json:"name"`
	// Interface is the bridge or parent link given with "podman network create --interface-name".
	Interface   string                `json:"network_interface"`
	Subnets     []netavarkSubnet      `json:"subnets"`
	Routes      []setting.PodmanRoute `json:"routes"`
	IPv6        bool                  `json:"ipv6_enabled"`
	Internal    bool                  `json:"internal"`
	DNS         bool                  `json:"dns_enabled"`
	DNSServers  []string              `json:"network_dns_servers"`
	Options     map[string]string     `json:"options"`
	IPAMOptions map[string]string     `json:"ipam_options"`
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

// minimalConfiguration returns a configuration with just enough to connect to the daemon.
func (in *netavarkNetwork) minimalConfiguration() *configuration {
	c := &configuration{name: in.Name, socket: in.Options[netavarkSocket], execRoot: DefaultExecRoot, lockTimeout: defaultLockTimeout}
	if c.socket == "" {
		c.socket = apiconn.DefaultAddress
	}
	return c
}

// configuration converts podman's network to the plugin's configuration.
func (in *netavarkNetwork) configuration() (*configuration, error) {
	wanted := network{
		Name:     in.Name,
		Driver:   defaultDriver,
		Internal: in.Internal,
		Options:  make(map[string]string),
		podman:   in.Name,
		// Only the given keys are compared with an existing network. A false or empty setting counts as not given.
		given: map[string]bool{"internal": in.Internal, "ipv6": in.IPv6, "subnets": len(in.Subnets) > 0},
	}

	if driver, found := in.Options[netavarkDriver]; found {
		wanted.Driver = driver
		wanted.given["driver"] = true
	}
	if name, found := in.Options[netavarkExisting]; found {
		wanted.Name = name
		wanted.existing = true
	}
	if wanted.Driver == "null" || wanted.Driver == "host" {
		return nil, invalid("option \"driver\" with value %q: gives a container no interface; "+
			"want bridge, overlay, macvlan or ipvlan", wanted.Driver)
	}

	conf := in.minimalConfiguration()
	conf.network = wanted
	if err := in.convertOptions(conf); err != nil {
		return nil, err
	}
	if err := in.convertSubnetsAndRoutes(conf); err != nil {
		return nil, err
	}

	usesIPv4, usesIPv6 := families(conf.network.Subnets)
	conf.network.IPv4 = usesIPv4
	conf.network.IPv6 = usesIPv6 || in.IPv6
	return conf, nil
}

// convertOptions converts podman's options and interface name to dnet's driver options, and stores them in c.network.
func (in *netavarkNetwork) convertOptions(c *configuration) error {
	n := &c.network
	asked := setting.Network{Driver: n.Driver, Internal: in.Internal, Options: in.Options}
	for _, key := range slices.Sorted(maps.Keys(in.Options)) {
		if key == netavarkExisting || key == netavarkDriver || key == netavarkSocket {
			continue
		}
		switch verdict, _ := asked.Podman(key); {
		case verdict.Refused != "":
			return invalid("option %q with value %q: %s", key, in.Options[key], verdict.Refused)
		case verdict.Ignored != "":
			c.note("option %s=%s is ignored: %s", key, in.Options[key], verdict.Ignored)
		case verdict.Option != "":
			n.Options[verdict.Option] = verdict.Value
		}
	}
	switch {
	case in.Interface == "":
	case n.Driver == defaultDriver:
		n.Options[optBridge] = in.Interface
	case setting.OnLAN(n.Driver):
		n.Options["parent"] = in.Interface
	default:
		c.note("interface name %q is ignored: %s networks have no interface to name", in.Interface, n.Driver)
	}
	n.given["options"] = len(n.Options) > 0
	return nil
}

// convertSubnetsAndRoutes validates podman's subnets and static routes, and stores them in conf.network.
func (in *netavarkNetwork) convertSubnetsAndRoutes(conf *configuration) error {
	var subnets []subnet
	for _, s := range in.Subnets {
		converted := subnet{Subnet: s.Subnet, Gateway: s.Gateway}
		pool, err := netip.ParsePrefix(s.Subnet)
		if err != nil || pool != pool.Masked() {
			return invalid("subnet %q: want one such as 10.20.0.0/16", s.Subnet)
		}
		if s.Range != nil {
			if err := conf.setRange(&converted, pool, s.Range.First, s.Range.Last); err != nil {
				return invalid("%s", err)
			}
		}
		subnets = append(subnets, converted)
	}

	var routes []setting.Route
	for _, r := range in.Routes {
		routes = append(routes, r.Route())
	}

	// Fill in the subnets' missing gateways from the routes, because each route is judged against the gateways.
	gateways := conf.settleGateways(subnets, routes)
	for _, r := range in.Routes {
		switch verdict := r.Judge(gateways, in.Internal, conf.network.Options); {
		case verdict.Refused != "":
			return invalid("route to %s: %s; omit it", r.Destination, verdict.Refused)
		case verdict.Ignored != "":
			conf.note("route to %s is ignored: %s", r.Destination, verdict.Ignored)
		case verdict.Option != "":
			conf.network.Options[verdict.Option] = verdict.Value
			conf.network.given["options"] = true
		}
	}
	conf.network.Subnets = normal(subnets)
	return nil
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
	if in.Options == nil {
		in.Options = make(map[string]string)
	}
	if host := call.Environment("DNET_HOST"); host != "" && in.Options[netavarkSocket] == "" {
		in.Options[netavarkSocket] = host // store the address, because podman's cleanup process runs without DNET_HOST
	}
	c, err := in.configuration()
	if err == nil {
		err = in.check(c)
	}
	if err != nil {
		return nil, err
	}
	b, err := Process{}.openBackend(ctx, commandAdd, c)
	if err != nil {
		return nil, err
	}
	made, err := b.ensureMatchingNetwork(ctx)
	if err != nil {
		return nil, err
	}
	if made.Labels[labelPodman] != in.Name || made.Type != c.network.Driver {
		in.Options[netavarkExisting] = made.Name // refer to the network by name, because podman's record is not enough to re-create it
	}
	if setting.OnLAN(made.Type) {
		in.Options[netavarkDriver] = made.Type // setup needs to know that the network publishes no ports
	}
	c.noteOmitted(made)
	c.printNotes(call.Notes)
	record["options"], record["subnets"] = in.Options, subnetsForPodman(made.Subnets)
	record["internal"], record["ipv6_enabled"] = made.Internal, made.EnableIPv6
	record["ipam_options"] = map[string]string{"driver": netavarkIPAM}
	return record, nil
}

// check checks the IPAM driver and the DNS servers of a new network.
func (in *netavarkNetwork) check(c *configuration) error {
	switch kind := in.IPAMOptions["driver"]; kind {
	case "", "none", netavarkIPAM:
	case "host-local":
		c.note("IPAM driver %q is ignored: the daemon allocates the addresses", kind)
	default:
		return invalid("IPAM driver %q: podman would allocate addresses unknown to other hosts and programs; omit --ipam-driver so that the daemon allocates them", kind)
	}
	for _, server := range in.DNSServers {
		if _, err := netip.ParseAddr(server); err != nil {
			return invalid("DNS server %q: want an IP address", server)
		}
	}
	return nil
}

// ensureMatchingNetwork returns the daemon's network for a podman network, creating it if it is missing. It fails if
// the existing network's settings differ from podman's request. As an exception, an unused local network left over from
// an earlier podman network of that name is replaced.
func (b *backend) ensureMatchingNetwork(ctx context.Context) (httpapi.Network, error) {
	want := &b.conf.network
	for firstAttempt := true; ; firstAttempt = false {
		if want.Driver == driverOverlay {
			if err := b.createOverlay(ctx); err != nil {
				return httpapi.Network{}, err
			}
		}

		id, _, unlock, err := b.network(ctx)
		if err != nil {
			return httpapi.Network{}, err
		}
		existing, err := b.getNetwork(ctx, id)
		unlock()
		if err != nil {
			return existing, err
		}

		conflictingKey := want.conflictingKey(existing)
		if conflictingKey == "" {
			return existing, nil
		}

		isLeftover := existing.Labels[labelPodman] == want.podman && existing.Scope == string(cnm.Local) && len(existing.Endpoints) == 0
		if !firstAttempt || !isLeftover {
			return existing, invalid("network %q: already exists in the daemon with different settings (%s); match them, choose another name, or delete it first: %s",
				existing.Name, conflictingKey, shellcmd.Line("dnet network rm", existing.Name))
		}

		// Delete the leftover, so that the second attempt creates the network.
		if err := ignoreGone(b.deleteNetwork(ctx, id)); err != nil {
			return existing, err
		}
	}
}

// noteOmitted tells the user which settings an existing network keeps although podman's request omits them. It stays silent for a request
// that names no driver and merely refers to a network created elsewhere, since omissions are then expected.
func (c *configuration) noteOmitted(is httpapi.Network) {
	want := &c.network
	kept := setting.Omitted(is.Type, want.Options, is.DriverOpts)
	if is.Internal && !want.Internal {
		kept = append(kept, "--internal")
	}
	if is.EnableIPv6 && !want.IPv6 {
		kept = append(kept, "--ipv6")
	}
	if len(kept) > 0 && (want.given["driver"] || is.Labels[labelPodman] == want.podman) {
		c.note("it already exists, and keeps %s; to change that, delete it first: %s", strings.Join(kept, ", "), shellcmd.Line("dnet network rm", is.Name))
	}
}

// rivalTime is how long to wait for another host to finish creating an overlay network, after this host failed to.
const rivalTime = 10 * time.Second

// createOverlay creates the configured overlay network, unless a network has its name. Only "podman network create" does
// this: a starting container must not bring back, without its policies, a network that was deleted from the cluster.
//
// Several hosts may try at once, from the same Quadlet file. One succeeds, and the others get a name or subnet conflict
// and wait for the network to appear. A worker, which may not create networks, waits too.
func (b *backend) createOverlay(ctx context.Context) error {
	want := &b.conf.network
	if is, err := b.find(ctx, want.Name); is != nil || err != nil {
		return err
	}
	_, refused := b.createNetwork(ctx, want.create())
	if !errors.Is(refused, cnm.Exists) && !errors.Is(refused, cnm.Forbidden) {
		return refused
	}
	for patience := b.patience(rivalTime); patience.wait(ctx); {
		if is, err := b.find(ctx, want.Name); is != nil || err != nil {
			return err
		}
	}
	return refused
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
