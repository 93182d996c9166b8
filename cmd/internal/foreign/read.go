// Package foreign imports networks from Docker's and podman's inspect output, and from CNI and netavark files.
package foreign

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/setting"
)

// Names of the dnet driver options to which imported settings are translated.
const (
	optMTU        = "com.docker.network.driver.mtu"
	optBridge     = "com.docker.network.bridge.name"
	optMasquerade = "com.docker.network.bridge.enable_ip_masquerade"
	optICC        = "com.docker.network.bridge.enable_icc"
	optParent     = "parent"
)

const ipamDHCP = "dhcp"

// Networks holds imported network definitions, converted to the format that "dnet apply" reads.
type Networks struct {
	ByName map[string]httpapi.DeclaredNetwork
	// Places maps each network's name to the input that it came from.
	Places map[string]string
	// Notes tell the user what was not imported.
	Notes []string
}

// Read adds the networks in text, which has one or more JSON values: the output of "docker network inspect" or "podman
// network inspect", a CNI configuration or list, or a netavark file. The place argument names the input in errors.
func (n *Networks) Read(place string, text []byte) error {
	if err := inputfile.CheckUTF8(place, text); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	found := 0
	for {
		var value json.RawMessage
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return invalid("%s: invalid JSON: line %d: %v", place, errorLine(text, int(decoder.InputOffset())), err)
		}
		var several []json.RawMessage
		if json.Unmarshal(value, &several) != nil {
			several = []json.RawMessage{value}
		}
		for _, one := range several {
			found++
			if err := n.one(place, one); err != nil {
				return cnm.E(place, cnm.KindOf(err), err)
			}
		}
	}
	if found == 0 { // no network found, as in a lock file or the output of a failed command
		n.Notes = append(n.Notes, place+": has no networks")
	}
	return nil
}

// errorLine returns the line of the syntax error in the JSON value that starts at an offset.
func errorLine(text []byte, offset int) int {
	var syntax *json.SyntaxError
	if errors.As(json.Unmarshal(text[offset:], new(json.RawMessage)), &syntax) {
		offset += max(int(syntax.Offset)-1, 0)
	}
	return 1 + bytes.Count(text[:offset], []byte("\n"))
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, errors.New(inputfile.Shorten(fmt.Sprintf(format, args...))))
}

// one imports the network described by a single JSON object. It detects from the object's keys whether the format is
// Docker's, CNI's or netavark's.
func (n *Networks) one(place string, text []byte) error {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(text, &keys); err != nil {
		return invalid("want objects with networks: %v", err)
	}
	has := func(all ...string) bool {
		return !slices.ContainsFunc(all, func(key string) bool { _, is := keys[key]; return !is })
	}
	read := (func(*network, []byte) error)(nil)
	switch {
	case has("Name", "Driver", "IPAM"):
		read = (*network).docker
	case has("name", "plugins"), has("name", "type", "cniVersion"):
		read = (*network).cni
	case has("name", "driver") && (has("dns_enabled") || has("ipam_options") || has("network_interface")):
		read = (*network).netavark
	default:
		return invalid("unknown network format (its keys are %s); want the output of \"docker network inspect\" or \"podman network inspect\", or a CNI or netavark file",
			strings.Join(slices.Sorted(maps.Keys(keys)), ", "))
	}
	in := &network{notes: &n.Notes}
	if err := read(in, text); err != nil {
		return err
	}
	if in.skipped {
		return nil
	}
	if setting.OnLink(in.DriverOpts) {
		for i := range in.IPAM.Config {
			in.IPAM.Config[i].Gateway = netip.Addr{} // ipvlan L3 modes have no gateway: the default route is on-link
		}
	}
	if before, twice := n.Places[in.name]; twice {
		return invalid("network %q: already defined in %s", in.name, before)
	}
	if n.ByName == nil {
		n.ByName, n.Places = make(map[string]httpapi.DeclaredNetwork), make(map[string]string)
	}
	n.ByName[in.name], n.Places[in.name] = in.DeclaredNetwork, place
	return nil
}

// network is a network that is being imported.
type network struct {
	httpapi.DeclaredNetwork
	name string
	// skipped is true if the whole network is left out of the import.
	skipped bool
	notes   *[]string
}

// decode unmarshals text and records the network's name, which prefixes errors and notes.
func (n *network) decode(text []byte, into any, name *string) error {
	if err := json.Unmarshal(text, into); err != nil {
		return invalid("%v", err)
	}
	if *name == "" {
		return invalid("a network has no name")
	}
	n.name, n.DriverOpts = *name, make(map[string]string)
	return nil
}

// note records a setting that is not imported.
func (n *network) note(format string, args ...any) {
	*n.notes = append(*n.notes, fmt.Sprintf("network %q: ", n.name)+fmt.Sprintf(format, args...))
}

// skip leaves the network out of the import, and records why.
func (n *network) skip(format string, args ...any) {
	n.skipped = true
	n.note("skipped: "+format, args...)
}

// applyVerdict carries out the verdict on a setting, which the subject names. A refused setting leaves the network out.
func (n *network) applyVerdict(subject string, v setting.Verdict) {
	subject = inputfile.Shorten(subject)
	switch {
	case v.Refused != "":
		n.skip("%s: %s", subject, v.Refused)
	case v.Ignored != "":
		n.note("%s is not imported: %s", subject, v.Ignored)
	case v.Option != "":
		n.DriverOpts[v.Option] = v.Value
	}
}

// inferGateways gives the subnets the gateways that the routes imply, and returns all gateways.
func (n *network) inferGateways(routes []setting.Route) (out []netip.Addr) {
	for i := range n.IPAM.Config {
		s := &n.IPAM.Config[i]
		if !s.Gateway.IsValid() {
			s.Gateway, _ = setting.Gateway(n.Driver, s.Subnet, routes)
		}
		out = append(out, s.Gateway)
	}
	return out
}

func (n *network) refuse(format string, args ...any) error {
	return invalid("network %q: %s", n.name, fmt.Sprintf(format, args...))
}

// addSubnet adds a subnet to the network. Addresses are allocated automatically from the range [first, last]. The
// gateway and either bound of the range may be empty.
func (n *network) addSubnet(subnet, gateway, first, last string) error {
	pool, err := netip.ParsePrefix(subnet)
	if err != nil {
		return n.refuse("subnet %q: want one such as 10.88.0.0/24", subnet)
	}
	pool = pool.Masked()
	out := httpapi.DeclaredSubnet{Subnet: pool}
	if gateway != "" {
		gateway, _, _ = strings.Cut(gateway, "/") // strip the prefix length that old Docker versions append to the gateway
		if out.Gateway, err = netip.ParseAddr(gateway); err != nil {
			return n.refuse("gateway %q: want an IP address", gateway)
		}
	}
	if first != "" || last != "" {
		note := ""
		if out.IPRange, note, err = setting.Range(pool, first, last, true); err != nil {
			return n.refuse("%v", err)
		}
		if note != "" {
			n.note("%s", note)
		}
	}
	n.IPAM.Config = append(n.IPAM.Config, out)
	return nil
}

// enableIPFamilies enables each IP family for which the network has a subnet. If the ipv6 argument is not nil, it alone
// decides about IPv6: true enables IPv6, and false disables IPv6 and drops the IPv6 subnets.
func (n *network) enableIPFamilies(ipv6 *bool) {
	n.IPAM.Config = slices.DeleteFunc(n.IPAM.Config, func(s httpapi.DeclaredSubnet) bool {
		off := ipv6 != nil && !*ipv6 && s.Subnet.Addr().Is6()
		if off {
			n.note("subnet %s is not used: IPv6 is disabled", s.Subnet)
		}
		return off
	})
	has4, has6 := false, ipv6 != nil && *ipv6
	for _, s := range n.IPAM.Config {
		if s.Subnet.Addr().Is4() {
			has4 = true
		} else {
			has6 = true
		}
	}
	n.EnableIPv6 = has6
	if has6 && !has4 && len(n.IPAM.Config) > 0 {
		n.EnableIPv4 = new(bool)
	}
}

// setDriver sets the driver of the imported network. If dnet has no such driver, the network is left out of the import.
func (n *network) setDriver(driver string) {
	n.Driver = driver
	if !slices.Contains([]string{"bridge", "macvlan", "ipvlan", "overlay"}, driver) {
		n.skip("driver %q is not supported", driver)
	}
}

// Beside prepares the imported bridge networks to coexist with the networks that they were imported from. It clears
// their subnets and bridge names, so that the daemon assigns new ones.
func (n *Networks) Beside() {
	for name, network := range n.ByName {
		if network.Driver != "bridge" || network.IPAM.Driver == ipamDHCP {
			continue
		}
		for _, s := range network.IPAM.Config {
			network.EnableIPv6 = network.EnableIPv6 || s.Subnet.Addr().Is6()
		}
		network.IPAM.Config = nil
		delete(network.DriverOpts, optBridge)
		n.ByName[name] = network
	}
}
