package cni

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// attachment holds a runtime's settings for one interface of a container.
type attachment struct {
	container, ifname, netns string
	// ipv4, ipv6 and mac are the addresses requested for the interface. If one is empty, the network chooses it.
	ipv4, ipv6 netip.Addr
	mac        string
	ports      []httpapi.PortMapping
	// limits holds the endpoint's bandwidth options.
	limits map[string]string
	// chained is set if the CNI bandwidth plugin may follow this one in the plugin chain. That plugin needs the link's
	// tc hook, which the qdisc of our eBPF fast path would otherwise occupy.
	chained bool
	// nerdctl is true if the caller is nerdctl, which is recognised by NERDCTL_CNI_DHCP_HOSTNAME in CNI_ARGS.
	nerdctl bool
	// name is the container's name or host name from CNI_ARGS; empty if the runtime passes none.
	name string
	// dns holds the DNS settings requested for this container.
	dns types.DNS
	// aliases are the container's DNS names on the network.
	aliases []string
	// podman is the container's name in podman. It is set only if netavark invoked the plugin, and is empty in CNI
	// calls.
	podman string
	// servers lists the upstream name servers from podman's network.
	servers []string
	// nameless turns off the container's embedded DNS server.
	nameless bool
}

// Maximum numbers of port mappings and DNS aliases that a runtime may pass.
const (
	maxPorts   = 1<<16 - 1 // all ports of one protocol
	maxAliases = 256
)

// decodeRuntime reads the per-container settings from the capabilities, "args" and CNI_ARGS, in that order of
// precedence. Unknown keys in "runtimeConfig" are ignored, because the runtime adds them and the operator cannot remove
// them.
func (c *configuration) decodeRuntime(o *object, r *request) error {
	a := &c.attachment
	if err := c.decodeArgs(r.args); err != nil {
		return err
	}
	if err := c.decodeConventions(o); err != nil {
		return err
	}
	run := o.child("runtimeConfig")
	var ips []string
	if run.take("ips", &ips) && len(ips) > 0 {
		a.ipv4, a.ipv6 = netip.Addr{}, netip.Addr{}
		run.addresses("ips", ips, a)
	}
	run.mac(a)
	o.aliases(c.name, a)
	run.aliases(c.name, a)
	a.containerdNames()
	run.ports(a)
	run.bandwidth(a)
	dns := run.child("dns")
	a.dns = takeDNS(dns, "servers")
	if err := dns.firstError(); err != nil {
		return err
	}
	if sets := run.ipRanges(); len(sets) > 0 {
		c.decodeRanges(run, sets)
	}
	return run.firstError()
}

// mac sets the attachment's MAC address from the "mac" key. A missing or empty value leaves the address unchanged.
func (o *object) mac(a *attachment) {
	var mac string
	o.take("mac", &mac)
	if mac != "" {
		a.mac = mac
	}
}

// ipRanges reads the "ipRanges" capability, which is a list of range sets. It also accepts a single range in place of a
// range set, because containerd's go-cni library writes that form.
func (o *object) ipRanges() (sets [][]json.RawMessage) {
	var entries []json.RawMessage
	o.take("ipRanges", &entries)
	for _, entry := range entries {
		var set []json.RawMessage
		if json.Unmarshal(entry, &set) != nil {
			set = []json.RawMessage{entry}
		}
		if len(set) > 0 {
			sets = append(sets, set)
		}
	}
	return sets
}

// decodeRanges uses the runtime's ranges as the network's subnets. It records an error if the configuration has subnets
// too.
func (c *configuration) decodeRanges(run *object, sets [][]json.RawMessage) {
	n := &c.network
	if len(n.Subnets) > 0 {
		run.refuse("ipRanges", sets, "the configuration names the network's subnets already")
		return
	}
	n.Subnets = normal(c.rangeSets(run, "ipRanges", sets))
	n.given["subnets"] = len(n.Subnets) > 0
	n.IPv4, n.IPv6 = families(n.Subnets)
}

// decodeArgs reads the IP addresses, the MAC address and the pod's names from the value of CNI_ARGS.
func (c *configuration) decodeArgs(text string) error {
	if text == "" {
		return nil
	}
	values := make(map[string]string)
	for pair := range strings.SplitSeq(text, ";") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return badEnvironment("CNI_ARGS: pair %q: want KEY=VALUE, separated by ';'", pair)
		}
		values[key] = value
	}
	ignore, err := strconv.ParseBool(values["IgnoreUnknown"])
	if err != nil && values["IgnoreUnknown"] != "" {
		return badEnvironment("CNI_ARGS: IgnoreUnknown %q: want 1 or 0", values["IgnoreUnknown"])
	}
	if c.static != nil {
		c.noteGateways(values["GATEWAY"])
		delete(values, "GATEWAY")
	}
	a := &c.attachment
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		switch key {
		case "IgnoreUnknown", "K8S_POD_INFRA_CONTAINER_ID", "K8S_POD_UID", "K8S_POD_NAMESPACE":
		case "K8S_POD_NAME":
			a.name = strings.TrimSpace(value)
			a.alias(value)
			if space := values["K8S_POD_NAMESPACE"]; space != "" && value != "" {
				a.alias(value + "." + space)
			}
		case "IP":
			for address := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' }) {
				if err := a.address(address); err != "" {
					return badEnvironment("CNI_ARGS: IP %q: %s", address, err)
				}
			}
		case "MAC":
			a.mac = value
		case "NERDCTL_CNI_DHCP_HOSTNAME":
			a.nerdctl = true
			a.name = cmp.Or(strings.TrimSpace(value), a.name)
			a.alias(value)
		default:
			if !ignore {
				return badEnvironment("CNI_ARGS: key %q: is unknown; set IgnoreUnknown=1 to ignore it", key)
			}
		}
	}
	return nil
}

// decodeConventions reads the requested IP and MAC addresses from "args.cni" in the CNI configuration, as defined by
// CONVENTIONS.md of the CNI specification. It ignores all other keys in "args", as that document allows.
func (c *configuration) decodeConventions(o *object) error {
	args := o.child("args")
	if err := o.firstError(); err != nil {
		return err
	}
	own := args.child("cni")
	var ips []string
	if own.take("ips", &ips) {
		own.addresses("ips", ips, &c.attachment)
	}
	own.mac(&c.attachment)
	own.members, args.members = nil, nil
	if err := args.firstError(); err != nil {
		return err
	}
	return own.done()
}

// addresses parses IP addresses, each with or without a prefix length, and sets them on the attachment. It records an
// error for each address that it cannot use.
func (o *object) addresses(key string, texts []string, a *attachment) {
	for _, text := range texts {
		if why := a.address(text); why != "" {
			o.errs = append(o.errs, invalid("key %q with value %q: %s", o.path+key, text, why))
		}
	}
}

// address parses text as an IP address, and stores it as the attachment's IPv4 or IPv6 address. It returns "" on
// success, and otherwise an error message.
func (a *attachment) address(text string) string {
	bare, _, _ := strings.Cut(strings.TrimSpace(text), "/")
	address, err := netip.ParseAddr(bare)
	if err != nil || address.Zone() != "" {
		return "want an IP address"
	}
	place := &a.ipv6
	if address = address.Unmap(); address.Is4() {
		place = &a.ipv4
	}
	if place.IsValid() && *place != address {
		return "an interface has one address of each family, and it has " + place.String()
	}
	*place = address
	return ""
}

// aliases reads the container's DNS aliases from the "aliases" key or capability. The value is either a list of names
// or, from podman, an object that maps each network to such a list.
func (o *object) aliases(network string, a *attachment) {
	var list []string
	var byNetwork map[string][]string
	if json.Unmarshal(o.peek("aliases"), &byNetwork) == nil {
		o.take("aliases", &byNetwork)
		list = byNetwork[network]
	} else {
		o.take("aliases", &list)
	}
	for _, alias := range list {
		a.alias(alias)
	}
	if len(a.aliases) > maxAliases {
		o.refuse("aliases", list, "are more than "+strconv.Itoa(maxAliases))
	}
}

// alias adds a name to the attachment's aliases, unless it is empty or already there.
func (a *attachment) alias(name string) {
	if name = strings.TrimSpace(name); name != "" && !slices.Contains(a.aliases, name) {
		a.aliases = append(a.aliases, name)
	}
}

// containerdNames adds a DNS alias for a containerd container, derived from the ID that the user gave the container.
// The plugin receives that ID in the form NAMESPACE-ID. Only containers in the containerd namespace "default" get an
// alias.
func (a *attachment) containerdNames() {
	if id, is := strings.CutPrefix(a.container, "default-"); is {
		a.alias(cnm.NameOfContainer(id))
	}
}

// ports reads the "portMappings" capability. It skips mappings with host port zero, which Kubernetes lists for
// unpublished ports.
func (o *object) ports(a *attachment) {
	var mappings []struct {
		HostPort      int    `json:"hostPort"`
		ContainerPort int    `json:"containerPort"`
		Protocol      string `json:"protocol"`
		HostIP        string `json:"hostIP"`
	}
	o.take("portMappings", &mappings)
	if len(mappings) > maxPorts {
		o.errs = append(o.errs, invalid("key %q: has %d entries; want %d at most", o.path+"portMappings", len(mappings), maxPorts))
		return
	}
	for _, m := range mappings {
		protocol := strings.ToLower(m.Protocol)
		if protocol == "" {
			protocol = "tcp"
		}
		switch {
		case m.HostPort == 0:
			continue
		case m.HostPort < 0 || m.HostPort > 65535 || m.ContainerPort < 1 || m.ContainerPort > 65535:
			o.errs = append(o.errs, invalid("key %q with value %d to %d: want ports from 1 to 65535", o.path+"portMappings", m.HostPort, m.ContainerPort))
			continue
		case protocol != "tcp" && protocol != "udp" && protocol != "sctp":
			o.errs = append(o.errs, invalid("key %q with protocol %q: want tcp, udp or sctp", o.path+"portMappings", m.Protocol))
			continue
		}
		out := httpapi.PortMapping{Protocol: protocol, ContainerPort: uint16(m.ContainerPort), HostPort: uint16(m.HostPort)}
		if m.HostIP != "" {
			address, err := netip.ParseAddr(m.HostIP)
			if err != nil || address.Zone() != "" {
				o.errs = append(o.errs, invalid("key %q with hostIP %q: want an IP address", o.path+"portMappings", m.HostIP))
				continue
			}
			out.HostIP = address.Unmap()
		}
		a.ports = append(a.ports, out)
	}
}

// unboundedBurst is the smallest burst size, in bits, that is treated as "not specified". Runtimes send this value or a
// larger one for a pod that sets no burst. Such a pod gets the default burst.
const unboundedBurst = 1<<31 - 1

// maxKubeletRate is the highest rate that a pod's annotation may have, in bits per second.
const maxKubeletRate = 1e15

// bandwidth reads the "bandwidth" capability. Its units, bits and bits per second, are the same as in the endpoint's
// options.
func (o *object) bandwidth(a *attachment) {
	limits := o.child("bandwidth")
	for _, way := range []struct{ key, rate, burst string }{{"ingress", optIngress, optIngressBurst}, {"egress", optEgress, optEgressBurst}} {
		var rate, burst uint64
		limits.take(way.key+"Rate", &rate)
		limits.take(way.key+"Burst", &burst)
		if rate == 0 {
			continue
		}
		if a.limits == nil {
			a.limits = make(map[string]string)
		}
		if rate <= maxKubeletRate {
			rate = min(rate, netstate.MostRate)
		}
		a.limits[way.rate] = strconv.FormatUint(rate, 10)
		if burst > 0 && burst < unboundedBurst {
			a.limits[way.burst] = strconv.FormatUint(min(burst, rate*netstate.LongestBurst), 10)
		}
	}
	if err := limits.firstError(); err != nil {
		o.errs = append(o.errs, err)
	}
}

// takeDNS reads DNS settings from a JSON object. The servers parameter is the JSON key of the name server list. That
// key differs between the plugin's configuration and the runtime's "dns" capability.
func takeDNS(o *object, servers string) types.DNS {
	var out types.DNS
	search := "search"
	if servers == "servers" {
		search = "searches"
	}
	o.take(servers, &out.Nameservers)
	o.take("domain", &out.Domain)
	o.take(search, &out.Search)
	o.take("options", &out.Options)
	for _, server := range out.Nameservers {
		if _, err := netip.ParseAddr(server); err != nil {
			o.errs = append(o.errs, invalid("key %q with value %q: want an IP address", o.path+servers, server))
		}
	}
	return out
}
