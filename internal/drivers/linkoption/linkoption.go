// Package linkoption decodes the endpoint options that all drivers with an interface share: the interface's name,
// sysctls and bandwidth. It also has the helpers that those drivers use to derive addresses and settings from an
// endpoint's record.
package linkoption

import (
	"crypto/rand"
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/label"
)

// Names of the endpoint options that limit the container's incoming and outgoing traffic, in bits per second.
const (
	OptIngress = prefix + "bandwidth.ingress"
	OptEgress  = prefix + "bandwidth.egress"
)

// Names of the other endpoint options.
const (
	prefix       = "com.docker.network.endpoint."
	optName      = prefix + "name"
	optIfname    = prefix + "ifname"
	optSysctls   = prefix + "sysctls"
	burst        = ".burst"
	inBurst      = OptIngress + burst
	outBurst     = OptEgress + burst
	bitsPerByte  = 8
	headerLength = 18 // bytes in an Ethernet header with a VLAN tag
)

// Endpoint holds an endpoint's parsed interface options.
type Endpoint struct {
	// Ifname is the interface's name in the sandbox. If it is empty, the controller chooses one.
	Ifname string
	// Ingress limits the container's incoming traffic, and Egress its outgoing traffic.
	Ingress, Egress Bandwidth
	settings        []netstate.Sysctl // the keys contain "IFNAME" in place of the interface's name
}

// Named reports whether the endpoint's options specify the name of its interface.
func Named(ep *cnm.Endpoint) bool { return ep.Options[optIfname] != "" }

// Bandwidth is a rate limit. The zero Bandwidth means unlimited.
type Bandwidth struct {
	// Rate is in bits per second, and a multiple of 8.
	Rate uint64
	// Burst is the burst size in bytes.
	Burst uint32
}

// placeholder stands for the interface's name in the keys of an endpoint's sysctls.
const placeholder = "IFNAME"

// Parse reads an endpoint's options. mtu is its interface's MTU in bytes, or zero if unknown.
func Parse(ep *cnm.Endpoint, mtu int) (*Endpoint, error) {
	return parse(ep.Options, mtu)
}

// ParseOurs reads an endpoint's options as [Parse] does, but ignores unknown options, which are meant for a plugin.
func ParseOurs(ep *cnm.Endpoint, mtu int) (*Endpoint, error) {
	ours := make(map[string]string)
	for _, spellings := range known() {
		if value, ok := ep.Options[spellings[0]]; ok {
			ours[spellings[0]] = value
		}
	}
	return parse(ours, mtu)
}

// known returns the names of the options that every endpoint with an interface accepts.
func known() [][]string {
	return [][]string{{optName}, {optIfname}, {optSysctls}, {OptIngress}, {OptEgress}, {inBurst}, {outBurst}}
}

func parse(options map[string]string, mtu int) (*Endpoint, error) {
	d := label.NewDecoder(options, known()...)
	e := &Endpoint{Ifname: d.String(optIfname)}
	if d.Has(optIfname) && !ValidName(e.Ifname) {
		d.Refuse(optIfname, "an interface name: 1 to 15 characters without blanks, '/', ':' and '%'")
	}
	for setting := range strings.SplitSeq(d.String(optSysctls), ",") {
		if setting = strings.TrimSpace(setting); setting == "" {
			continue
		}
		key, value, ok := strings.Cut(setting, "=")
		parts := strings.Split(key, ".")
		isIPSysctl := len(parts) >= 5 && parts[0] == "net" && (parts[1] == "ipv4" || parts[1] == "ipv6")
		if !ok || !isIPSysctl || parts[3] != placeholder {
			d.Refuse(optSysctls, "settings such as net.ipv4.conf.IFNAME.log_martians=1, separated by commas")
			break
		}
		e.settings = append(e.settings, netstate.Sysctl{Key: strings.Join(parts, "/"), Value: value})
	}
	if mtu == 0 {
		mtu = netstate.DefaultMTU
	}
	e.Ingress, e.Egress = bandwidth(d, OptIngress, mtu), bandwidth(d, OptEgress, mtu)
	return e, d.Err()
}

// Sysctls returns the endpoint's sysctls. The placeholder IFNAME in each key is replaced with the given link name.
func (e *Endpoint) Sysctls(link string) []netstate.Sysctl {
	var out []netstate.Sysctl
	for _, s := range e.settings {
		s.Key = strings.Replace(s.Key, "/"+placeholder+"/", "/"+link+"/", 1)
		out = append(out, s)
	}
	return out
}

// The default burst size of a bandwidth limit is 10 ms of traffic, because the shaper's timers run late on a busy
// machine. It is at least leastBurst bytes, which is a few full packets, and at most maxBurst bytes.
const (
	burstsPerSecond = 100
	leastBurst      = 16 << 10
	maxBurst        = 1 << 30
)

// bandwidth reads a rate option in bits per second, and its burst option in bits.
func bandwidth(d *label.Decoder, name string, mtu int) Bandwidth {
	largest := uint64(mtu + headerLength)
	if !d.Has(name) {
		if d.Has(name + burst) {
			d.Refuse(name+burst, "none without "+name)
		}
		return Bandwidth{}
	}
	rate, err := ParseBits(d.String(name))
	if err != nil || rate < netstate.LeastRate || rate > netstate.MostRate {
		d.Refuse(name, "bits per second, 8k to 400G")
		return Bandwidth{}
	}
	b := Bandwidth{
		Rate:  rate / bitsPerByte * bitsPerByte,
		Burst: uint32(min(max(rate/bitsPerByte/burstsPerSecond, leastBurst, largest), maxBurst)),
	}
	if d.Has(name + burst) {
		bits, err := ParseBits(d.String(name + burst))
		if most := min(maxBurst*bitsPerByte, rate*netstate.LongestBurst); err != nil || bits < largest*bitsPerByte || bits > most {
			d.Refuse(name+burst, fmt.Sprintf("bits, %d (the largest packet) to %d", largest*bitsPerByte, most))
		}
		b.Burst = uint32(bits / bitsPerByte)
	}
	return b
}

// ParseBits parses a number with an optional suffix k, M or G for powers of 1000. K and g are accepted too, but not m,
// which could mean milli.
func ParseBits(text string) (uint64, error) {
	digits, factor := text, uint64(1)
	if text != "" {
		digits = text[:len(text)-1]
		switch text[len(text)-1] {
		case 'k', 'K':
			factor = 1e3
		case 'M':
			factor = 1e6
		case 'g', 'G':
			factor = 1e9
		default:
			digits = text
		}
	}
	const longest = 15 // maximum digits, counting the suffix's zeros; enough for any rate
	if digits == "" || len(digits) > longest-len(fmt.Sprint(factor))+1 {
		return 0, fmt.Errorf("%q: want a number with the suffix k, M or G", text)
	}
	var n uint64
	for _, r := range []byte(digits) {
		if r < '0' || r > '9' {
			return 0, fmt.Errorf("%q: want a number with the suffix k, M or G", text)
		}
		n = 10*n + uint64(r-'0')
	}
	return n * factor, nil
}

// Passing returns b with a burst size of at least one packet of the given MTU, because the shaper drops packets that exceed
// the burst.
func (b Bandwidth) Passing(mtu int) Bandwidth {
	b.Burst = max(b.Burst, uint32(mtu+headerLength))
	return b
}

// Limits returns the rate limit to install on link, or nil if b is unlimited. To limit incoming traffic, set the
// through parameter to the name of the IFB link on which that traffic is shaped.
func (b Bandwidth) Limits(link, through string) []netstate.Limit {
	if b.Rate == 0 {
		return nil
	}
	return []netstate.Limit{{Link: link, Through: through, Rate: b.Rate, Burst: b.Burst}}
}

// Local turns random bytes into a locally administered unicast MAC address (IEEE 802 section 8.4).
func Local(b []byte) netstate.MAC {
	var mac netstate.MAC
	copy(mac[:], b)
	mac[0] = mac[0]&^1 | 2
	return mac
}

// ChooseMAC assigns a MAC address to an endpoint that has none: derived from its IP address if MACFromIP is set, and
// otherwise random.
func ChooseMAC(ep *cnm.Endpoint) error {
	switch {
	case !ep.MAC.IsZero():
	case ep.MACFromIP && ep.IPv4.IsValid():
		ip := ep.IPv4.Addr().As4()
		ep.MAC = netstate.MAC{0x02, 0x42, ip[0], ip[1], ip[2], ip[3]}
	case ep.MACFromIP && ep.IPv6.IsValid():
		ip := ep.IPv6.Addr().As16()
		ep.MAC = netstate.MAC{0x02, 0x46, ip[12], ip[13], ip[14], ip[15]}
	default:
		var b [6]byte
		if _, err := rand.Read(b[:]); err != nil {
			return cnm.E("MAC address", cnm.Internal, err)
		}
		b[0] = 0x02
		ep.MAC = Local(b[:])
	}
	return CheckMAC(ep)
}

// CheckMAC rejects a multicast MAC address.
func CheckMAC(ep *cnm.Endpoint) error {
	if ep.MAC[0]&1 != 0 {
		return cnm.E("", cnm.Invalid, fmt.Errorf("MAC address %q: is a multicast address; the lowest bit of its first byte must be 0", ep.MAC))
	}
	return nil
}

// Addresses returns the IP addresses to assign to an endpoint's interface, including link-local ones.
func Addresses(ep *cnm.Endpoint) []netstate.Addr {
	var out []netstate.Addr
	for _, prefix := range append([]netip.Prefix{ep.IPv4, ep.IPv6}, ep.LinkLocal...) {
		if prefix.IsValid() {
			out = append(out, netstate.Addr{Link: ep.Interface, Prefix: prefix})
		}
	}
	return out
}

// UsesIPv6 reports whether an endpoint has an IPv6 address.
func UsesIPv6(ep *cnm.Endpoint) bool {
	for _, prefix := range ep.LinkLocal {
		if prefix.Addr().Is6() {
			return true
		}
	}
	return ep.IPv6.IsValid()
}

// Bounds on a link's MTU in bytes. IPv4 needs 68 (RFC 791) and IPv6 1280 (RFC 8200 section 5). The maximum is the
// kernel's for all link kinds that we create.
const (
	lowestMTU     = 68
	lowestMTUIPv6 = 1280
	highestMTU    = 65535
)

// MTU reads a network's MTU option, or returns zero if it is not set.
func MTU(d *label.Decoder, name string, ipv6 bool) int {
	lowest := lowestMTU
	if ipv6 {
		lowest = lowestMTUIPv6
	}
	return d.Int(name, lowest, highestMTU, 0)
}

// maxLinkName is the kernel's IFNAMSIZ minus the NUL.
const maxLinkName = 15

// ValidName reports whether name is a valid link name (dev_valid_name in the kernel's net/core/dev.c). It also rejects
// patterns such as "eth%d", which the kernel would expand.
func ValidName(name string) bool {
	return name != "" && len(name) <= maxLinkName && name != "." && name != ".." &&
		!strings.ContainsFunc(name, func(r rune) bool {
			return r == '/' || r == ':' || r == '%' || unicode.IsSpace(r) || unicode.IsControl(r)
		})
}

// Sources returns the addresses of an endpoint's interface, from which the source check lets it send.
func Sources(ep *cnm.Endpoint) (out []netip.Addr) {
	for _, address := range Addresses(ep) {
		out = append(out, address.Prefix.Addr())
	}
	if UsesIPv6(ep) {
		out = append(out, LinkLocal(ep.MAC))
	}
	return out
}
