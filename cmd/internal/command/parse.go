package command

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// invalid returns an Invalid error for a value from the command line.
func invalid(what, given, want string) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf("%s %q: %s", what, given, want))
}

// checkName validates the name of an existing object. It rejects only blank names and control characters, because
// existing objects may have names that cnm.CheckNewName refuses.
func checkName(what, name string) error {
	if strings.TrimSpace(name) == "" || strings.ContainsFunc(name, unicode.IsControl) {
		return cnm.CheckNewName(what, name)
	}
	return nil
}

// checkNewNames returns an error if any of the names is invalid for a new object. The "what" parameter describes the
// name in the error message.
func checkNewNames(what string, names ...string) error {
	for _, name := range names {
		if err := cnm.CheckNewName(what, name); err != nil {
			return err
		}
	}
	return nil
}

// checkNames validates the names of several existing objects, as checkName does.
func checkNames(what string, names []string) error {
	for _, name := range names {
		if err := checkName(what, name); err != nil {
			return err
		}
	}
	return nil
}

// parseAddress reads an IP address without a zone.
func parseAddress(what, text string) (netip.Addr, error) {
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" {
		return netip.Addr{}, invalid(what, text, "want an IP address, such as 172.18.0.10 or fd00::10")
	}
	return address.Unmap(), nil
}

// parseAddresses reads at most one address of each family.
func parseAddresses(what string, texts []string) (v4, v6 netip.Addr, err error) {
	for _, text := range texts {
		address, err := parseAddress(what, text)
		if err != nil {
			return v4, v6, err
		}
		to := &v4
		if address.Is6() {
			to = &v6
		}
		if to.IsValid() {
			return v4, v6, invalid(what, text, "an address of this family is already given: "+to.String())
		}
		*to = address
	}
	return v4, v6, nil
}

// checkServers returns an error unless each name server is a valid IP address.
func checkServers(texts []string) error {
	for _, text := range texts {
		if _, err := parseAddress("name server", text); err != nil {
			return err
		}
	}
	return nil
}

// parseCIDR reads a prefix in CIDR form, and keeps its host bits.
func parseCIDR(what, text string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return netip.Prefix{}, invalid(what, text, "want CIDR notation, such as 172.18.0.0/16 or fd00:1::/64")
	}
	return prefix, nil
}

// parseSubnet reads a prefix in CIDR form, and refuses host bits.
func parseSubnet(what, text string) (netip.Prefix, error) {
	prefix, err := parseCIDR(what, text)
	if err != nil {
		return netip.Prefix{}, err
	}
	if prefix != prefix.Masked() {
		return netip.Prefix{}, invalid(what, text, "has host bits set; did you mean "+prefix.Masked().String()+"?")
	}
	return prefix, nil
}

// parsePairs reads key=value pairs; a key without a value has an empty one.
func parsePairs(what string, texts []string) (map[string]string, error) {
	if len(texts) == 0 {
		return nil, nil
	}
	out := map[string]string{}
	for _, text := range texts {
		key, value, _ := strings.Cut(text, "=")
		if strings.TrimSpace(key) == "" {
			return nil, invalid(what, text, "want key=value")
		}
		out[key] = value
	}
	return out, nil
}

// splitOptions splits each text into options at commas, as in a=1,b=2. The dnet of moby/libnetwork does the same.
//
// A comma stays part of the preceding value if the text up to the next comma has no "=" or starts with "net.". The
// "net." rule keeps a list of sysctls in one value. It is safe because no option name starts with "net.".
func splitOptions(texts []string) (out []string) {
	for _, text := range texts {
		for i, piece := range strings.Split(text, ",") {
			if i > 0 && (!strings.Contains(piece, "=") || strings.HasPrefix(strings.TrimSpace(piece), "net.")) {
				out[len(out)-1] += "," + piece
				continue
			}
			out = append(out, piece)
		}
	}
	return out
}

// parsePorts parses port mappings such as 8080:80.
func parsePorts(texts []string) (out []httpapi.PortMapping, err error) {
	for _, text := range texts {
		port, err := httpapi.ParsePortMapping(text)
		if err != nil {
			return nil, err
		}
		out = append(out, port)
	}
	return out, nil
}

// parseHosts parses --add-host values of the form name:address. The daemon validates the address, which may be "host-gateway".
func parseHosts(texts []string) (out []httpapi.ExtraHost, err error) {
	for _, text := range texts {
		name, address, _ := strings.Cut(text, ":")
		if name == "" || address == "" {
			return nil, invalid("host", text, "want name:address")
		}
		out = append(out, httpapi.ExtraHost{Name: name, Address: strings.Trim(address, "[]")})
	}
	return out, nil
}

// parseLinks parses values of the form container:alias into a map from alias to container.
func parseLinks(texts []string) (map[string]string, error) {
	out := map[string]string{}
	for _, text := range texts {
		container, alias, found := strings.Cut(text, ":")
		if !found || container == "" || alias == "" || strings.Contains(alias, ":") {
			return nil, invalid("alias", text, "want container:alias")
		}
		if err := errors.Join(checkNewNames("alias", alias), checkName("container of alias", container)); err != nil {
			return nil, err
		}
		out[alias] = container
	}
	if len(out) == 0 {
		return nil, nil
	}
	return out, nil
}

// checkMAC returns an error unless text is a unicast Ethernet address.
func checkMAC(text string) error {
	if text == "" {
		return nil
	}
	mac, err := net.ParseMAC(text)
	if err != nil || len(mac) != 6 {
		return invalid("MAC address", text, "want six bytes, such as 02:42:ac:12:00:02")
	}
	if [6]byte(mac) == [6]byte{} {
		return invalid("MAC address", text, "must not be all zeros; choose another, or omit it for a random one")
	}
	if mac[0]&1 != 0 {
		return invalid("MAC address", text, "is a multicast address; the first byte must be even")
	}
	return nil
}

// target is the destination of a traced packet.
type target struct {
	host     string
	port     uint16
	protocol string
}

// parseTarget reads HOST:PORT[/PROTOCOL], where an IPv6 address is in brackets.
func parseTarget(text string) (target, error) {
	rest, protocol, found := strings.Cut(text, "/")
	if !found {
		protocol = "tcp"
	}
	protocol = strings.ToLower(protocol)
	host, port, err := net.SplitHostPort(rest)
	if err != nil || host == "" {
		return target{}, invalid("destination", text, "want a name or an address with a port, such as web:80, web:53/udp or [fd00::2]:80")
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return target{}, invalid("destination", text, "the port must be a number from 1 to 65535")
	}
	if protocol != "tcp" && protocol != "udp" && protocol != "sctp" {
		return target{}, invalid("destination", text, "the protocol must be tcp, udp or sctp")
	}
	return target{host, uint16(number), protocol}, checkName("destination", host)
}

// splitService splits SERVICE[.NETWORK] at the last dot, like the dnet of moby/libnetwork.
func splitService(text string) (service, network string, err error) {
	service = text
	if i := strings.LastIndexByte(text, '.'); i >= 0 {
		service, network = text[:i], text[i+1:]
		if network == "" {
			return "", "", invalid("service", text, "want SERVICE or SERVICE.NETWORK")
		}
	}
	return service, network, checkName("service", service)
}
