package hook

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// prefix is the prefix of our annotations.
const prefix = "dnet."

// Maximum length in bytes of one setting, and maximum number of networks, in a container's annotations. The number of
// ports is not limited here, because the daemon checks it.
const (
	maxSetting  = 64 << 10
	maxNetworks = 64
)

// Values of the files setting, which says how the container gets its resolv.conf and hosts.
const (
	// filesNone means that the hook provides no resolv.conf or hosts file. The runtime or the bundle must provide them.
	filesNone = "none"
	// filesBundle means that the daemon keeps resolv.conf and hosts up to date in the OCI bundle directory. The
	// bundle's configuration mounts the two files into the container.
	filesBundle = "bundle"
	// filesRootfs copies the files into the container's root file system.
	filesRootfs = "rootfs"
)

// request holds the settings from the annotations and flags.
type request struct {
	sandbox  httpapi.SandboxCreate
	networks []networkRequest
	files    string
	// The next three fields hold the settings "ip", "aliases" and "mac". These settings are allowed only if the
	// container has a single network.
	addresses []netip.Addr
	aliases   []string
	mac       string
	// name is the name that the container's endpoint gets in each of its networks.
	name string
}

// networkRequest is one network to connect the container to.
type networkRequest struct {
	network string
	connect httpapi.NetworkConnect
}

// setting describes an annotation, and the flag of the same name.
type setting struct {
	name, usage string
	// separator is set if the setting takes a list, and is the text between the list's elements. The flag for such a
	// setting may also be repeated. It is empty for a setting with a single value.
	separator string
	apply     func(w *request, value string) error
}

// settings returns all settings, in the order of the user documentation.
func settings() []setting {
	return []setting{
		{"network", "networks as `NAME[:KEY=VALUE,...]`, with the keys ip, mac, alias, service, name, priority and opt.LABEL", ";", (*request).addNetwork},
		{"publish", "ports as `[[HOSTIP:]HOSTPORT:]PORT[/PROTOCOL]`", ",", (*request).addPort},
		{"ip", "IP `addresses`; requires a single network", ",", (*request).addAddress},
		{"mac", "MAC `address`; requires a single network", "", func(w *request, v string) (err error) { w.mac, err = parseMAC(v); return err }},
		{"aliases", "additional DNS `names`; requires a single network", ",", func(w *request, v string) error { w.aliases = append(w.aliases, v); return nil }},
		{"name", "`name` in all networks (default the container's id)", "", func(w *request, v string) error { w.name = v; return nil }},
		{"hostname", "host `name` (default that of the bundle)", "", func(w *request, v string) error { w.sandbox.HostName = v; return nil }},
		{"domainname", "`domain` of the host name", "", func(w *request, v string) error { w.sandbox.DomainName = v; return nil }},
		{"dns", "upstream DNS server `addresses`", ",", (*request).addServer},
		{"dns-search", "search `domains`", ",", func(w *request, v string) error { w.sandbox.DNSSearch = append(w.sandbox.DNSSearch, v); return nil }},
		{"dns-options", "resolver `options`", ",", func(w *request, v string) error { w.sandbox.DNSOptions = append(w.sandbox.DNSOptions, v); return nil }},
		{"add-host", "lines of the hosts file as `NAME:ADDRESS`; the address host-gateway is the host", ",", (*request).addHost},
		{"files", "`location` of resolv.conf and hosts: none, bundle or rootfs (default none)", "", (*request).setFiles},
	}
}

// parseRequest reads the container's settings. Flags override annotations. An unknown annotation with our prefix is an
// error, rather than silently ignored.
func parseRequest(annotations, flags map[string]string) (*request, error) {
	known, given := settings(), make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(annotations)) {
		name, ours := strings.CutPrefix(key, prefix)
		if !ours {
			continue
		}
		if !slices.ContainsFunc(known, func(s setting) bool { return s.name == name }) {
			return nil, invalid("annotation %q: unknown; want one of %s", key, names(known))
		}
		given[name] = annotations[key]
	}
	maps.Copy(given, flags)
	w := &request{files: filesNone}
	for _, s := range known {
		text, found := given[s.name]
		if !found {
			continue
		}
		if err := s.read(w, text); err != nil {
			return nil, cnm.Wrap(prefix+s.name, err)
		}
	}
	return w, w.complete()
}

func names(all []setting) string {
	var out []string
	for _, s := range all {
		out = append(out, prefix+s.name)
	}
	return strings.Join(out, ", ")
}

// read splits text into the setting's elements and applies each.
func (s setting) read(w *request, text string) error {
	if len(text) > maxSetting {
		return invalid("is longer than %d bytes", maxSetting)
	}
	elements := []string{text}
	if s.separator != "" {
		elements = strings.Split(text, s.separator)
	}
	for i, element := range elements {
		element = strings.TrimSpace(element)
		if element == "" && i == len(elements)-1 && i > 0 {
			continue // a list may end with its separator
		}
		if element == "" {
			return invalid("%.80q: contains an empty value", text)
		}
		if err := s.apply(w, element); err != nil {
			return err
		}
	}
	return nil
}

// complete validates the network list, applies the ip, mac and aliases settings to the only network, and fills in the
// defaults.
func (w *request) complete() error {
	switch {
	case len(w.networks) == 0:
		return invalid("%snetwork: names no network", prefix)
	case len(w.networks) > maxNetworks:
		return invalid("%snetwork: names %d networks; the limit is %d", prefix, len(w.networks), maxNetworks)
	case len(w.networks) > 1 && (len(w.addresses) > 0 || len(w.aliases) > 0 || w.mac != ""):
		return invalid("%[1]sip, %[1]smac and %[1]saliases require a single network; "+
			"write them after its name, as in %[1]snetwork=%[2]s:ip=ADDRESS,alias=NAME", prefix, w.networks[0].network)
	}
	for _, address := range w.addresses {
		if err := w.networks[0].setAddress(address); err != nil {
			return cnm.Wrap(prefix+"ip", err)
		}
	}
	first := &w.networks[0].connect
	first.MyAliases = append(first.MyAliases, w.aliases...)
	first.MAC = cmp.Or(first.MAC, w.mac)
	ranked := slices.ContainsFunc(w.networks, func(n networkRequest) bool { return n.connect.Priority != 0 })
	for i := range w.networks {
		connect := &w.networks[i].connect
		connect.Name = cmp.Or(connect.Name, w.name)
		if !ranked {
			connect.Priority = len(w.networks) - 1 - i // the first network provides the default route
		}
	}
	return nil
}

func (w *request) addNetwork(text string) error {
	name, options, found := strings.Cut(text, ":")
	n := networkRequest{network: strings.TrimSpace(name)}
	switch {
	case n.network == "":
		return invalid("%q: does not start with a network name", text)
	case strings.ContainsAny(n.network, ",="):
		return invalid("network %q: networks are separated by semicolons, and options follow a colon, as in web:ip=10.0.0.7,alias=www; back", n.network)
	case slices.ContainsFunc(w.networks, func(other networkRequest) bool { return other.network == n.network }):
		return invalid("network %q: is named twice", n.network)
	case found:
		for option := range strings.SplitSeq(options, ",") {
			key, value, _ := strings.Cut(option, "=")
			if err := n.set(strings.TrimSpace(key), strings.TrimSpace(value)); err != nil {
				return cnm.Wrap(fmt.Sprintf("network %q", n.network), err)
			}
		}
	}
	w.networks = append(w.networks, n)
	return nil
}

func (n *networkRequest) set(key, value string) (err error) {
	if value == "" {
		return invalid("option %q: has no value; want KEY=VALUE", key)
	}
	label, isLabel := strings.CutPrefix(key, "opt.")
	switch {
	case isLabel && label != "":
		if n.connect.DriverOpts == nil {
			n.connect.DriverOpts = make(map[string]string)
		}
		n.connect.DriverOpts[label] = value
	case key == "ip":
		address, err := netip.ParseAddr(value)
		if err != nil {
			return invalid("ip %q: is not an IP address", value)
		}
		return n.setAddress(address)
	case key == "mac":
		n.connect.MAC, err = parseMAC(value)
	case key == "alias":
		n.connect.MyAliases = append(n.connect.MyAliases, value)
	case key == "service":
		n.connect.Service = value
	case key == "name":
		n.connect.Name = value
	case key == "priority":
		if n.connect.Priority, err = strconv.Atoi(value); err != nil {
			return invalid("priority %q: want a number", value)
		}
	default:
		return invalid("option %q: unknown; want ip, mac, alias, service, name, priority or opt.LABEL", key)
	}
	return err
}

func (n *networkRequest) setAddress(address netip.Addr) error {
	field := &n.connect.IPv4
	if address.Is6() {
		field = &n.connect.IPv6
	}
	switch {
	case address.Zone() != "" || address.Is4In6():
		return invalid("ip %q: want a plain IPv4 or IPv6 address", address)
	case field.IsValid():
		return invalid("ip %q: only one address per family is allowed, and %q is also given", address, *field)
	}
	*field = address
	return nil
}

func parseMAC(text string) (string, error) {
	address, err := net.ParseMAC(text)
	if err != nil || len(address) != 6 {
		return "", invalid("mac %q: want six bytes, as 02:42:ac:11:00:02", text)
	}
	return address.String(), nil
}

func (w *request) addAddress(text string) error {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return invalid("%q: is not an IP address", text)
	}
	w.addresses = append(w.addresses, address)
	return nil
}

func (w *request) addPort(text string) error {
	port, err := httpapi.ParsePortMapping(text)
	w.sandbox.Ports = append(w.sandbox.Ports, port)
	return err
}

func (w *request) addServer(text string) error {
	if _, err := netip.ParseAddr(text); err != nil {
		return invalid("name server %q: is not an IP address", text)
	}
	w.sandbox.DNS = append(w.sandbox.DNS, text)
	return nil
}

func (w *request) addHost(text string) error {
	name, address, found := strings.Cut(text, ":")
	if !found || name == "" || address == "" {
		return invalid("host %q: want NAME:ADDRESS", text)
	}
	w.sandbox.ExtraHosts = append(w.sandbox.ExtraHosts, httpapi.ExtraHost{Name: name, Address: address})
	return nil
}

func (w *request) setFiles(text string) error {
	if !slices.Contains([]string{filesNone, filesBundle, filesRootfs}, text) {
		return invalid("%q: want %s, %s or %s", text, filesNone, filesBundle, filesRootfs)
	}
	w.files = text
	return nil
}
