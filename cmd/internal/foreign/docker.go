package foreign

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// dockerNetwork is a network as "docker network inspect" prints it.
type dockerNetwork struct {
	Name, Driver                              string
	EnableIPv4, EnableIPv6                    *bool
	Internal, Attachable, Ingress, ConfigOnly bool
	IPAM                                      struct {
		Driver  string
		Options map[string]string
		Config  []dockerSubnet
	}
	Options, Labels map[string]string
	// Status is reported from Docker 29 on.
	Status *struct{}
}

type dockerSubnet struct {
	Subnet, IPRange, Gateway string
	AuxiliaryAddresses       map[string]string
}

func (n *network) docker(text []byte) error {
	var in dockerNetwork
	if err := n.decode(text, &in, &in.Name); err != nil {
		return err
	}
	switch {
	case in.Name == "bridge" || in.Name == "host" || in.Name == "none":
		n.skip("it is predefined, and dnet has its own")
	case in.Ingress || in.Name == "docker_gwbridge":
		n.skip("Docker creates it for swarm mode")
	case in.ConfigOnly:
		n.skip("it is a config-only network")
	default:
		n.setDriver(in.Driver)
	}
	if n.skipped {
		return nil
	}
	for _, s := range in.IPAM.Config {
		if err := n.dockerSubnet(s); err != nil {
			return err
		}
	}
	n.inferDockerGateways(in)
	n.enableIPFamilies(in.EnableIPv6)
	if in.EnableIPv4 != nil && !*in.EnableIPv4 {
		n.EnableIPv4 = in.EnableIPv4
	}
	n.Internal, n.Attachable, n.Labels = in.Internal, in.Attachable, withoutOwn(in.Labels)
	n.IPAM.Driver, n.IPAM.Options = in.IPAM.Driver, in.IPAM.Options
	if in.IPAM.Driver == "default" {
		n.IPAM.Driver = ""
	}
	for _, key := range slices.Sorted(maps.Keys(in.Options)) {
		switch {
		case key == "com.docker.network.driver.overlay.vxlanid_list": // drop this option: dnet allocates its own VNIs
		case key == "encrypted" && in.Options[key] == "": // drop it: dnet encrypts overlay networks by default
		default:
			n.applyVerdict("option "+key+"="+in.Options[key], setting.Network{Driver: in.Driver, Options: in.Options}.Docker(key))
		}
	}
	return nil
}

// inferDockerGateways gives each subnet on a parent link the gateway that Docker has chosen for it. Up to version 28, Docker
// chooses one if the user names none, but does not list it.
func (n *network) inferDockerGateways(in dockerNetwork) {
	onParent := setting.OnLAN(in.Driver) && in.Options[optParent] != ""
	if !onParent || in.Status != nil || cmp.Or(in.IPAM.Driver, cnm.DefaultIPAM) != cnm.DefaultIPAM {
		return
	}

	for i := range n.IPAM.Config {
		s := &n.IPAM.Config[i]
		gateway := cnm.InferredGateway(s.Subnet, s.IPRange)
		if !s.Gateway.IsValid() && !slices.Contains(slices.Collect(maps.Values(s.AuxAddresses)), gateway) {
			s.Gateway = gateway
		}
	}
}

func (n *network) dockerSubnet(in dockerSubnet) error {
	if err := n.addSubnet(in.Subnet, in.Gateway, "", ""); err != nil {
		return err
	}
	s := &n.IPAM.Config[len(n.IPAM.Config)-1]
	if in.IPRange != "" {
		part, err := netip.ParsePrefix(in.IPRange)
		if err != nil {
			return n.refuse("range %q: want a subnet", in.IPRange)
		}
		s.IPRange = part.Masked()
	}
	for name, text := range in.AuxiliaryAddresses {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return n.refuse("auxiliary address %q: want an IP address", text)
		}
		if s.AuxAddresses == nil {
			s.AuxAddresses = make(map[string]netip.Addr)
		}
		s.AuxAddresses[name] = address
	}
	return nil
}

// withoutOwn returns a copy of labels without the reserved "dnet." keys.
func withoutOwn(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	maps.DeleteFunc(out, func(key, _ string) bool { return strings.HasPrefix(key, "dnet.") })
	return out
}
